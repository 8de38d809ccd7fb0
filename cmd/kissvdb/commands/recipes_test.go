package commands

import (
	"bufio"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestCountersAndUpdates(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"add", "n"}, stdout: "1\n"},
		{args: []string{"add", "n", "-o", "json", "--", "-3"}, stdout: `{"key":"n","value":-2,"revision":2,"expires_at_ms":null}` + "\n"},
		{args: []string{"add", "n", "3", "--max", "0"}, code: exitConflict, stderr: "kissvdb: out_of_range: "},
		{args: []string{"add", "n", "1", "--min", "-1"}, stdout: "-1\n"},
		{args: []string{"add", "n", "1.5"}, code: exitUsage, stderr: `kissvdb: [<by>]: "1.5" is not a 64-bit integer`},
		{args: []string{"touch", "n"}, code: exitUsage, stderr: "kissvdb: missing flags: --ttl"},
		{args: []string{"touch", "n", "--ttl", "1h", "--if-revision", "1"}, code: exitConflict, stderr: "kissvdb: revision_mismatch: "},
		{args: []string{"touch", "m", "--ttl", "1h"}, code: exitNotFound, stderr: "kissvdb: not_found: "},
		{args: []string{"doc", "update", "c", `{"$id":"a"}`, "--upsert", "--set", `{"o":{"z":1.50,"a":2}}`}, stdout: "a\t1\t" + `{"o":{"z":1.50,"a":2}}` + "\n"},
		{args: []string{"doc", "update", "c", `{"$id":"b"}`, "--upsert", "--add", `{"n":9007199254740993}`}, stdout: "b\t1\t" + `{"n":9007199254740993}` + "\n"},
		{args: []string{"doc", "update", "c", `{"$id":{"$gte":""}}`, "--sort=-$id", "--unset", "n"}, stdout: "b\t2\t{}\n"},
		{args: []string{"doc", "update", "c", `{"n":1}`, "--unset", "n"}, code: exitNotFound, stderr: "kissvdb: not_found: no document matches"},
		{args: []string{"doc", "update", "c", `{"n":1}`}, code: exitUsage, stderr: "kissvdb: --set, --unset, --add: give at least one"},
		{args: []string{"doc", "update", "c", `{"n":1}`, "--set", "1"}, code: exitUsage, stderr: "kissvdb: --set: is not an object"},
		{args: []string{"watch", "--collection", "c", "--sort", "n"}, code: exitUsage, stderr: "kissvdb: --sort: needs --first"},

		{args: []string{"doc", "put", "q", "1", `{"payload":"a b","due":0,"attempts":0}`}, stdout: "q/1: revision 1\n"},
		{args: []string{"queue", "work", "q", "--", "no-such-program"}, code: exitUsage, stderr: `kissvdb: <command>: cannot run "no-such-program"`},
		{args: []string{"queue", "work", "q", "--limit=1", "--max-attempts=1", "--", "/bin/sh", "-c", `read -r p; echo $p $KISSVDB_JOB_ID $KISSVDB_JOB_ATTEMPTS; exit 9`},
			stdout: "\"a b\" 1 1\n", stderr: `kissvdb: job "1", attempt 1: exit status 9`},
		{args: []string{"doc", "update", "q", `{"failed_at":{"$gt":0}}`, "--unset", "failed_at", "--set", `{"due":0}`}, stdout: "1\t4\t" + `{"payload":"a b","attempts":1,"due":0}` + "\n"},
		{args: []string{"queue", "work", "q", "--limit=1", "--text", "--", "cat"}, stdout: "a b\n"},
		{args: []string{"doc", "find", "q", "--count"}, stdout: "0\n"},
		{args: []string{"doc", "find", "q"}, stderr: "note: the collection q has no documents"},

		{args: []string{"doc", "put", "bad", "1", `{"due":0,"attempts":null}`}, stdout: "bad/1: revision 1\n"},
		{args: []string{"doc", "put", "bad", "2", `{"payload":2,"due":1}`}, stdout: "bad/2: revision 1\n"},
		{args: []string{"queue", "work", "bad", "--limit=1", "--", "cat"}, stdout: "2\n", stderr: "kissvdb: job 1 of bad is set aside as a dead letter: wrong_type"},
	} {
		c.check(t, port)
	}
}

// lockHolder runs a shell script while holding the lock "l", and returns once the script has printed a
// line. The returned wait function waits for the command, and returns its exit code and standard error.
func lockHolder(t *testing.T, port, ttl, script string) (signals chan<- os.Signal, wait func() (int, string)) {
	t.Helper()
	read, write := io.Pipe()
	var stderr strings.Builder
	p := Program{
		Args: []string{"lock", "l", "--port", port, "--ttl", ttl, "--", "sh", "-c", script}, Environ: []string{"PATH=" + os.Getenv("PATH")},
		Stdout: write, Stderr: &stderr, Notify: func(c chan<- os.Signal, _ ...os.Signal) { signals = c },
	}
	code := make(chan int, 1)
	go func() {
		code <- p.Run(t.Context())
		write.Close()
	}()
	// If no line arrives, the caller learns of the failure from the exit code.
	_, _ = bufio.NewReader(read).ReadString('\n')
	return signals, func() (int, string) { return <-code, stderr.String() }
}

func TestLock(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"lock", "l", "--ttl=1h", "--", "sh", "-c", `read -r line; echo $KISSVDB_FENCING_TOKEN $line; exit 7`}, stdin: "in\n", stdout: "1 in\n", code: 7},
		{args: []string{"lock", "l", "--ttl=1h", "--wait=0s", "--", "sh", "-c", `kill -9 $$`}, code: 137},
		{args: []string{"lock", "l", "--ttl", "1h", "printf", "%s", "-h", "--", "--wait"}, stdout: "-h----wait"},
		{args: []string{"lock", "l", "--"}, code: exitUsage, stderr: "kissvdb: "},
		{args: []string{"lock", "l"}, code: exitUsage, stderr: `kissvdb: expected "<command> ..."`},
		{args: []string{"lock", "l", "--ttl=1ms", "--", "true"}, code: exitUsage, stderr: "kissvdb: --ttl: must be at least 1s"},
	} {
		c.check(t, port)
	}

	signals, wait := lockHolder(t, port, "1h", "echo; exec sleep 600")
	for _, limit := range []string{"0s", "50ms"} {
		(&call{args: []string{"lock", "l", "--wait", limit, "--", "true"}, code: exitConflict, stderr: `kissvdb: locked: the lock "l" is held`}).check(t, port)
	}
	signals <- syscall.SIGUSR1
	if code, stderr := wait(); code != 128+int(syscall.SIGUSR1) || stderr != "" {
		t.Errorf("after a signal: exit %d, %s", code, stderr)
	}

	_, wait = lockHolder(t, port, "1s", "trap '' TERM; echo; sleep 600")
	(&Program{Args: []string{"doc", "del", "locks", "--all", "--port", port}, Stdout: io.Discard, Stderr: io.Discard}).Run(t.Context())
	if code, stderr := wait(); code != exitConflict || !strings.HasPrefix(stderr, `kissvdb: lock_lost: the lock "l" is lost`) {
		t.Errorf("after the loss: exit %d, %s", code, stderr)
	}
}

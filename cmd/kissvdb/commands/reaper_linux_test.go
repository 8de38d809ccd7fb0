package commands

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// stubbornScript prints a line from a child that ignores SIGTERM.
const stubbornScript = `(trap '' TERM; echo; exec sleep 40); true`

// TestKilledLockEndsItsProgram checks that killing "kissvdb lock" also ends the shell that it runs, and a
// child of that shell that ignores SIGTERM.
func TestKilledLockEndsItsProgram(t *testing.T) {
	t.Parallel()
	holder, out := startLock(t, "sh", "-c", stubbornScript)
	killAndAwaitProgram(t, holder, out)
}

// TestLockKilledAtTheStart is like TestKilledLockEndsItsProgram, but "kissvdb lock" does nothing more once the kernel has
// begun to load its program.
func TestLockKilledAtTheStart(t *testing.T) {
	t.Parallel()
	program := writeProgram(t, "#!/bin/sh\n"+stubbornScript)
	// A lease holds up the exec of the file until the lease ends.
	leased, err := os.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer leased.Close()
	if _, err := unix.FcntlInt(leased.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("this machine has no file leases: ", err)
	}
	holder, out := startLock(t, program)
	testenv.Eventually(t, "the exec of the program", func() bool {
		lease, err := unix.FcntlInt(leased.Fd(), unix.F_GETLEASE, 0)
		return err == nil && lease != unix.F_WRLCK
	})
	// Each thread gets its own signal, because a signal for the process may reach the threads late.
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", holder.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = unix.Tgkill(holder.Process.Pid, id, unix.SIGSTOP) // The thread may have exited.
	}
	if _, err := unix.FcntlInt(leased.Fd(), unix.F_SETLEASE, unix.F_UNLCK); err != nil {
		t.Fatal(err)
	}
	killAndAwaitProgram(t, holder, out)
}

// TestLockLeavesNoTrace checks that a program gets the environment and the open files of "kissvdb lock" and no others, and
// leads its process group.
func TestLockLeavesNoTrace(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	environ := []string{
		asProgram + "=1", "AWS_EC2_METADATA_DISABLED=true", // TestMain sets the second variable.
		"PATH=" + os.Getenv("PATH"), "no name for a shell=a\nb", "IFS=x", "PWD=/nowhere",
	}
	inherited, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	run := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env, cmd.ExtraFiles = environ, []*os.File{inherited, inherited, nil, inherited}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return string(out)
	}
	locked := func(args ...string) string {
		t.Helper()
		return run(slices.Concat([]string{os.Args[0], "lock", "l", "--port", port, "--"}, args)...)
	}
	if got, want := locked("env"), run("env")+"KISSVDB_FENCING_TOKEN=1\n"; got != want {
		t.Errorf("the environment is %q, want %q", got, want)
	}
	if got, want := locked("ls", "/proc/self/fd"), run("ls", "/proc/self/fd"); got != want {
		t.Errorf("the open files are %q, want %q", got, want)
	}
	if stat := strings.Fields(locked("cat", "/proc/self/stat")); stat[4] != stat[0] {
		t.Errorf("process %s is in the group %s", stat[0], stat[4])
	}
}

// TestWorkerKeepsRecordLocks checks that a worker keeps its record lock on an inherited file, which closing any descriptor
// of that file would release.
func TestWorkerKeepsRecordLocks(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	_, port := serveOnFreePort(t, "--logs", "error")
	for range 2 {
		if _, stderr, code := runOnce("queue", "push", "q", "1", "--port", port); code != exitOK {
			t.Fatal(stderr)
		}
	}
	const wrapper = "import fcntl, os, sys; fcntl.lockf(3, fcntl.LOCK_EX); os.execv(sys.argv[1], sys.argv[1:])"
	file, err := os.Create(filepath.Join(t.TempDir(), "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := exec.Command("python3", "-c", wrapper, os.Args[0],
		"queue", "work", "q", "--limit", "2", "--port", port, "--", "sh", "-c", "cat /proc/$PPID/fdinfo/3")
	cmd.Env, cmd.ExtraFiles = []string{asProgram + "=1", "PATH=" + os.Getenv("PATH")}, []*os.File{file}
	if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), "POSIX") != 2 {
		t.Errorf("not both jobs have run under the lock: %v: %s", err, out)
	}
}

// TestLockCannotExec checks the error for a program that exists, but that the kernel refuses.
func TestLockCannotExec(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for text, reason := range map[string]string{"true": "exec format error", "#!/nowhere": "no such file or directory"} {
		program := writeProgram(t, text)
		want := fmt.Sprintf("kissvdb: fork/exec %s: %s\n", program, reason)
		(&call{args: []string{"lock", "l", "--", program}, code: exitError, stderr: want}).check(t, port)
	}
}

// writeProgram returns the path of an executable file with the given text.
func writeProgram(t *testing.T, text string) string {
	t.Helper()
	// Block forks: a child process would keep the file open for writing until it calls exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	// t.TempDir may be on /dev/shm, which containers mount with noexec.
	dir, err := os.MkdirTemp("", "program")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "program")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// startLock starts "kissvdb lock" with a command, and returns the read end of their output.
func startLock(t *testing.T, command ...string) (holder *exec.Cmd, out *os.File) {
	t.Helper()
	_, port := serveOnFreePort(t, "--logs", "error")
	out, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { out.Close() })
	defer write.Close()
	return process(t, nil, write, append([]string{"lock", "l", "--port", port, "--"}, command...)...), out
}

// killAndAwaitProgram kills holder as soon as stubbornScript has printed its line. The output closes only when the script
// and its child have exited.
func killAndAwaitProgram(t *testing.T, holder *exec.Cmd, out *os.File) {
	t.Helper()
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "\n" {
		t.Fatal(line, err)
	}
	send(t, holder, syscall.SIGKILL)
	_ = holder.Wait() // the error only reports that the process was killed
	if err := out.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(out); err != nil {
		t.Errorf("the program runs on: %v", err)
	}
}

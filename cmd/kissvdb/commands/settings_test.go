package commands

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

var update = flag.Bool("update", false, "rewrite the golden files and docs/SETTINGS.md")

// settingsOf parses a command line that must be valid.
func settingsOf(t *testing.T, environ []string, args ...string) settings.Settings {
	t.Helper()
	verb, err := parse(args, settings.NewEnvironment(environ), io.Discard)
	if err != nil {
		t.Fatalf("parse %q with %q: %v", args, environ, err)
	}
	return verb.(*Serve).Settings
}

// refusal runs a program that must exit with a usage error, and returns the message.
func refusal(t *testing.T, environ []string, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	p := Program{Args: args, Environ: environ, Stdout: &stdout, Stderr: &stderr}
	ctx, cancel := context.WithCancel(context.Background())
	// If the settings are wrongly accepted, the canceled context makes the program exit at once.
	cancel()
	if code := p.Run(ctx); code != exitUsage {
		t.Fatalf("%q with %q: exit %d, want %d; stderr %q", args, environ, code, exitUsage, stderr.String())
	}
	line, found := strings.CutSuffix(stderr.String(), "\n")
	if !found || strings.Contains(line, "\n") || stdout.Len() > 0 {
		t.Fatalf("%q with %q: want one line on stderr alone, got %q and %q", args, environ, stderr.String(), stdout.String())
	}
	return line
}

// eachSetting calls fn for every flag of serve.
func eachSetting(t *testing.T, fn func(flag *kong.Flag)) {
	t.Helper()
	parser, err := newParser(&commandLine{}, nil, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range parser.Model.Children {
		if node.Name != "serve" {
			continue
		}
		for _, flag := range node.Flags {
			fn(flag)
		}
	}
}

func TestNumbersOutOfRange(t *testing.T) {
	t.Parallel()
	numbers := 0
	eachSetting(t, func(flag *kong.Flag) {
		if flag.Target.Kind() != reflect.Int64 {
			return
		}
		numbers++
		high, err := flag.Tag.GetInt("max")
		low := int64(1)
		if err == nil && flag.Tag.Has("min") {
			low, err = flag.Tag.GetInt("min")
		}
		if err != nil {
			t.Fatalf("--%s: %v", flag.Name, err)
		}
		bad := []string{"abc", "-1", "1.5", "1e3", "0x10", " 1", fmt.Sprint(high + 1), strings.Repeat("9", 30)}
		if low > 0 {
			bad = append(bad, fmt.Sprint(low-1))
		}
		for _, value := range bad {
			for _, variable := range flag.Envs {
				if line := refusal(t, []string{variable + "=" + value}); !strings.Contains(line, variable+": ") {
					t.Errorf("%s=%s: %q does not name the variable", variable, value, line)
				}
			}
			if line := refusal(t, nil, "serve", "--"+flag.Name+"="+value); !strings.Contains(line, "--"+flag.Name+": ") {
				t.Errorf("--%s=%s: %q does not name the flag", flag.Name, value, line)
			}
		}
		refusal(t, nil, "--"+flag.Name, "-1")
		refusal(t, nil, "--"+flag.Name)
		refusal(t, nil, "--"+flag.Name+"=")
	})
	if numbers < 17 {
		t.Errorf("only %d numbers were tried", numbers)
	}
	settingsOf(t, []string{"SNAPSHOT_INTERVAL_SECS=0"})
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	cluster := []string{"DATA_DIR=data", "CLUSTER_PEERS=n1=127.0.0.1:9918,n2=127.0.0.1:9928"}
	long := strings.Repeat("x", 100)
	tests := []struct {
		name    string
		environ []string
		args    []string
		want    string // prefix of the message
	}{
		{"unknown flag", nil, []string{"--no-such-flag"}, "unknown flag --no-such-flag"},
		{"unknown flag of a verb", nil, []string{"health", "--data-dir", "x"}, "unknown flag --data-dir"},
		{"unknown verb", nil, []string{"fly"}, `unknown command "fly"`},
		{"unknown verb with flags", nil, []string{"fly", "--port", "1"}, `unknown command "fly"`},
		{"value that looks like a flag", nil, []string{"--data-dir", "--port"}, "--data-dir: needs a value"},
		{"switch", []string{"SQLITE_ENABLED=yes"}, nil, `SQLITE_ENABLED: "yes" is not one of`},
		{"switch flag", nil, []string{"--unsafe-bind=maybe"}, `--unsafe-bind: "maybe" is not one of`},
		{"log level", []string{"LOGS=debug"}, nil, `LOGS: "debug" is not one of info, warning, error, critical`},
		{"log level flag", nil, []string{"--logs", "INFO"}, `--logs: "INFO" is not one of`},
		{"bind to a port", []string{"BIND_ADDR=127.0.0.1:80"}, nil, `BIND_ADDR: "127.0.0.1:80" is not a valid IP address`},
		{"bind to a mistyped address", nil, []string{"--bind", "127.0.0.256"}, `--bind: "127.0.0.256" is not a valid IP address`},
		{"bind to an unknown host", nil, []string{"--bind", "no-such-host.invalid"}, "BIND_ADDR (--bind): lookup"},
		{"bind to nothing", nil, []string{"--bind="}, "--bind: is empty"},
		{"two binds", nil, []string{"--bind", "127.0.0.1", "--unsafe-bind"}, "--bind, --unsafe-bind: give one of them"},
		{"line end in the key", []string{"RUSTKISS_API_KEY=secret\n"}, nil, "RUSTKISS_API_KEY: holds a character"},
		{"space in the key", []string{"API_KEY=very secret"}, nil, "API_KEY: holds a character"},
		{"short token key", []string{"TOKEN_KEY=secret"}, nil, "TOKEN_KEY (--token-key): has 6 bytes; a key that signs tokens needs 32"},
		{"only the previous key", []string{"RUSTKISS_API_KEY_PREVIOUS=secret"}, nil, "RUSTKISS_API_KEY_PREVIOUS (--api-key-previous): needs RUSTKISS_API_KEY"},
		{"token for nothing", []string{"API_KEY=secret"}, []string{"token"}, "--read, --write, --rule: name at least one resource"},
		{"token of a short key", []string{"API_KEY=secret"}, []string{"token", "--read", "*"}, "RUSTKISS_API_KEY (--api-key): has 6 bytes"},
		{"token without a key", nil, []string{"token", "--read", "*"}, "RUSTKISS_API_KEY (--api-key): is not set"},
		{"token that has expired", []string{"API_KEY=secret"}, []string{"token", "--read", "*", "--expires", "0s"}, "--expires: must be at least a second"},
		{"token with a star within", nil, []string{"token", "--read", "state/user:*:name"}, `--read: "state/user:*:name" has a * that is not at its end`},
		{"token for a document", nil, []string{"token", "--read", "doc/tasks/1"}, `--read: "doc/tasks/1" is not a valid resource`},
		{"token with a rate of 0", nil, []string{"token", "--read", "*", "--rate-requests", "0"}, "--rate-requests"},
		{"half a key pair", []string{"TLS_CERT=a.pem"}, nil, "TLS_CERT, TLS_KEY: must be set together"},
		{"other half", nil, []string{"--tls-key", "a.pem"}, "TLS_CERT, TLS_KEY: must be set together"},
		{"missing key pair", nil, []string{"--tls-key", "a.pem", "--tls-cert", "b.pem"}, "TLS_CERT, TLS_KEY: open b.pem"},
		{"advertise without a scheme", []string{"ADVERTISE_URL=host:80"}, nil, "ADVERTISE_URL: "},
		{"advertise with a path", nil, []string{"--advertise-url", "http://host/x"}, "--advertise-url: may hold a scheme"},
		{"advertise nothing in between", nil, []string{"--advertise-url", "http://a,,http://b"}, `--advertise-url: "" is not http://HOST:PORT`},
		{"advertise with a password", nil, []string{"--advertise-url", "http://u:p@host"}, "--advertise-url: may hold a scheme"},
		{"origin with a path", []string{"CORS_ALLOWED_ORIGINS=https://a.example,https://b.example/"}, nil, `CORS_ALLOWED_ORIGINS: "https://b.example/" is not an origin`},
		{"origin that is empty", nil, []string{"--cors-allowed-origins", "https://a.example,,"}, `--cors-allowed-origins: "" is not an origin`},
		{"control character", []string{"DATA_DIR=a\x01b"}, nil, "DATA_DIR: holds a control character"},
		{"quotes around a path", []string{`DATA_DIR="data"`}, nil, `DATA_DIR: "\"data\"" has quotes that would be part of the name: leave them out`},
		{"quote before a path", []string{`TLS_CERT='a.pem`, "TLS_KEY=b.pem"}, nil, `TLS_CERT: "'a.pem" has quotes`},
		{"space behind a path", []string{"DATA_DIR=data "}, nil, `DATA_DIR: "data " begins or ends with a space: leave it out`},
		{"home of a shell", nil, []string{"--data-dir=~/data"}, `--data-dir: "~/data" begins with ~, which only a shell replaces: write the whole path`},
		{"home of a shell for a file", []string{"SQLITE_DB_PATH=~/a.db"}, nil, `SQLITE_DB_PATH: "~/a.db" begins with ~`},
		{"variable of a shell", nil, []string{"dev", "--data-dir", "$HOME/data"}, `--data-dir: "$HOME/data" names a variable, which only a shell replaces: write its value`},
		{"variable inside a path", []string{"CLUSTER_TLS_CA=/certs/${NODE}/ca.crt"}, nil, `CLUSTER_TLS_CA: "/certs/${NODE}/ca.crt" names a variable`},
		{"quotes around a value", []string{`CLUSTER_PEERS="n1=127.0.0.1:1"`}, nil, `CLUSTER_PEERS: "\"n1" may hold only A-Z a-z 0-9 _ . - and no leading dot; the quotes are part of the value: leave them out`},
		{"quotes around a number", []string{"PORT='80'"}, nil, `PORT: "'80'" is not a whole number; the quotes`},
		{"body that holds nothing", []string{"MAX_BODY_BYTES=10"}, nil, `MAX_BODY_BYTES: "10" is out of range, 11 to 1073741824`},
		{"node id", []string{"NODE_ID=n 1"}, nil, `NODE_ID: "n 1" may hold only`},
		{"node id with a slash", nil, []string{"--node-id", "../n1"}, `--node-id: "../n1" may hold only`},
		{"node id that is too long", nil, []string{"--node-id", long}, "--node-id: is longer than 64 bytes"},
		{"node id that is empty", nil, []string{"--node-id="}, "--node-id: is empty"},
		{"peer address without a port", []string{"CLUSTER_ADDR=127.0.0.1"}, nil, `CLUSTER_ADDR: "127.0.0.1" is not HOST:PORT`},
		{"peer address with a bad port", nil, []string{"--cluster-addr", "127.0.0.1:0"}, `--cluster-addr: "127.0.0.1:0" must have a port`},
		{"peer address nobody can dial", nil, []string{"--cluster-addr", "0.0.0.0:9918"}, "CLUSTER_ADDR (--cluster-addr): is 0.0.0.0:9918, which no peer can dial"},
		{"peers without ids", nil, []string{"--peers", "a:1,b:2"}, `--peers: "a:1" is not ID=HOST:PORT`},
		{"peers with an empty entry", nil, []string{"--peers", "n1=a:1,"}, `--peers: "" is not ID=HOST:PORT`},
		{"peers twice", nil, []string{"--peers", "n1=a:1,n1=b:1"}, `--peers: names "n1=b:1" twice`},
		{"peers with one address", nil, []string{"--peers", "n1=a:1,n2=a:1"}, `--peers: names "n2=a:1" twice`},
		{"peers without this node", cluster, []string{"--node-id", "n3"}, "CLUSTER_PEERS (--peers): does not name this node, n3"},
		{"peers in memory", cluster[1:], nil, "DATA_DIR (--data-dir): must be set for a cluster"},
		{"join in memory", []string{"CLUSTER_JOIN=127.0.0.1:9918"}, nil, "DATA_DIR (--data-dir): must be set for a cluster"},
		{"peers and join", cluster, []string{"--join", "127.0.0.1:1"}, "CLUSTER_JOIN (--join): can not be used with"},
		{"join nothing", []string{"DATA_DIR=x"}, []string{"--join", "a:1,,b:1"}, `--join: "a:1,,b:1" has an empty entry`},
		{"non-voter of nothing", []string{"CLUSTER_NON_VOTER=1"}, nil, "CLUSTER_NON_VOTER (--non-voter): needs CLUSTER_JOIN"},
		{"elastic without peers", []string{"CLUSTER_ELASTIC=1"}, nil, "CLUSTER_ELASTIC (--elastic): needs CLUSTER_PEERS"},
		{"elastic and join", cluster, []string{"--elastic", "--node-id", "n3", "--join", "127.0.0.1:1"}, "CLUSTER_JOIN (--join): can not be used with"},
		{"elastic founder without a vote", cluster, []string{"--elastic", "--non-voter"}, "CLUSTER_NON_VOTER (--non-voter): needs CLUSTER_JOIN"},
		{"another peer address", cluster, []string{"--cluster-addr", "127.0.0.1:5"}, "CLUSTER_ADDR (--cluster-addr): is 127.0.0.1:5, but CLUSTER_PEERS says"},
		{"one port for both", cluster, []string{"--port", "9918"}, "CLUSTER_ADDR (--cluster-addr): has the port of the API, 9918"},
		{"open peers", nil, []string{"--cluster-addr", "10.0.0.1:9918"}, "CLUSTER_ADDR (--cluster-addr): 10.0.0.1:9918 is not a loopback address"},
		{"open peers by name", nil, []string{"--cluster-addr", "db1:9918"}, "CLUSTER_ADDR (--cluster-addr): db1:9918 is not a loopback"},
		{"open peers by bind", nil, []string{"--cluster-bind", "0.0.0.0:9918"}, "CLUSTER_BIND (--cluster-bind): 0.0.0.0:9918 is not a loopback"},
		{"open peers elsewhere", []string{"DATA_DIR=x", "CLUSTER_PEERS=n1=127.0.0.1:9918,n2=10.0.0.2:9918"}, nil, "CLUSTER_PEERS (--peers): 10.0.0.2:9918 is not a loopback address"},
		{"open peers elsewhere by name", []string{"DATA_DIR=x", "CLUSTER_PEERS=n1=localhost:9918,n2=localhost.example:9918"}, nil, "CLUSTER_PEERS (--peers): localhost.example:9918 is not a loopback"},
		{"open cluster to join", []string{"DATA_DIR=x", "CLUSTER_JOIN=127.0.0.1:9928,db1:9918"}, nil, "CLUSTER_JOIN (--join): db1:9918 is not a loopback address"},
		{"join from nowhere", []string{"DATA_DIR=x", "CLUSTER_JOIN=db1.invalid:9918"}, []string{"--insecure-peers"}, "CLUSTER_ADDR (--cluster-addr): is 127.0.0.1:9918, where db1.invalid:9918 can not reach this node; set "},
		{"found from nowhere", []string{"DATA_DIR=x", "CLUSTER_PEERS=n1=127.0.0.1:9918,n2=198.51.100.2:9918"}, []string{"--insecure-peers"}, "CLUSTER_PEERS (--peers), entry n1: is 127.0.0.1:9918, where 198.51.100.2:9918 can not"},
		{"secured peers without files", []string{"CLUSTER_TLS_CERT=a", "CLUSTER_TLS_KEY=b", "CLUSTER_TLS_CA=c"}, nil, "CLUSTER_TLS_CERT, CLUSTER_TLS_KEY, CLUSTER_TLS_CA: open a: no such file"},
		{"secured peers in part", nil, []string{"--cluster-tls-ca", "c", "--insecure-peers"}, "CLUSTER_TLS_CERT, CLUSTER_TLS_KEY, CLUSTER_TLS_CA: must be set together"},
		{"secured and insecure", []string{"CLUSTER_TLS_CERT=a", "CLUSTER_TLS_KEY=b", "CLUSTER_TLS_CA=c"}, []string{"--insecure-peers"}, "CLUSTER_INSECURE_PEERS (--insecure-peers): can not be used with CLUSTER_TLS_CERT"},
		{"certificate of a path", nil, []string{"certs", "../n1"}, `[<node> ...]: "../n1" may hold only`},
		{"certificate of nobody", nil, []string{"certs", "=db1"}, `[<node> ...]: "=db1" is not ID or ID=HOST`},
		{"certificate with an address and port", nil, []string{"certs", "n1=db1:9918"}, `[<node> ...]: "db1:9918" is not a valid IP address`},
		{"vacuum of nothing", []string{"COLLECTION=x"}, []string{"vacuum"}, "missing flags: --collection=NAME"},
		{"vacuum without a name", nil, []string{"vacuum", "--collection="}, "--collection: is empty"},
		{"vacuum of a path", nil, []string{"vacuum", "--collection", "../x"}, `--collection: "../x" may hold only`},
		{"vacuum of a long name", nil, []string{"vacuum", "--collection", strings.Repeat("x", 256)}, "--collection: is longer than 255 bytes"},
		{"bench operation", nil, []string{"bench", "--op", "fly"}, "--op must be one of"},
		{"bench warm-up", nil, []string{"bench", "--warm-up=-1s"}, "--warm-up: must not be negative"},
		{"bench duration", nil, []string{"bench", "--duration", "0s"}, "--duration: must be above zero"},
		{"dev nodes", nil, []string{"dev", "--nodes", "0"}, `--nodes: "0" is out of range, 1 to 9`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			line := refusal(t, test.environ, test.args...)
			if !strings.HasPrefix(line, "kissvdb: "+test.want) {
				t.Errorf("got  %q\nwant %q", line, "kissvdb: "+test.want)
			}
			if strings.Contains(line, "secret") {
				t.Errorf("the key is in %q", line)
			}
		})
	}
}

func TestPrecedence(t *testing.T) {
	tests := []struct {
		name    string
		environ []string
		args    []string
		port    int64
		key     settings.Secret
		bind    settings.Host
	}{
		{"defaults", nil, nil, 9917, "", "127.0.0.1"},
		{"the old variables", []string{"PORT=1", "API_KEY=b"}, nil, 1, "b", "127.0.0.1"},
		{"the first variable wins", []string{"PORT=1", "PORT_RUST_KISS_VDB=2", "API_KEY=b", "RUSTKISS_API_KEY=a"}, nil, 2, "a", "127.0.0.1"},
		{"the key under the product's name", []string{"PORT=1", "KISSVDB_API_KEY=c"}, nil, 1, "c", "127.0.0.1"},
		{"the product's name comes last", []string{"PORT=1", "KISSVDB_API_KEY=c", "API_KEY=b"}, nil, 1, "b", "127.0.0.1"},
		{"an empty variable is unset", []string{"PORT=1", "PORT_RUST_KISS_VDB=", "API_KEY=b", "RUSTKISS_API_KEY=", "BIND_ADDR="}, nil, 1, "b", "127.0.0.1"},
		{"a variable that is not asked may be bad", []string{"PORT=x", "PORT_RUST_KISS_VDB=2"}, nil, 2, "", "127.0.0.1"},
		{"flags win", []string{"PORT=1", "PORT_RUST_KISS_VDB=2", "API_KEY=b", "RUSTKISS_API_KEY=a", "BIND_ADDR=::1"},
			[]string{"--port=3", "--api-key", "c", "--bind", "localhost"}, 3, "c", "localhost"},
		{"flags win over bad variables", []string{"PORT=x", "BIND_ADDR=?"}, []string{"serve", "--port", "3", "--bind", "[::1]"}, 3, "", "::1"},
		{"an empty flag unsets", []string{"API_KEY=b"}, []string{"--api-key="}, 9917, "", "127.0.0.1"},
		{"unsafe bind", []string{"BIND_ADDR=::1"}, []string{"--unsafe-bind"}, 9917, "", "0.0.0.0"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := settingsOf(t, test.environ, test.args...)
			if s.Port != test.port || s.APIKey != test.key || s.Bind != test.bind {
				t.Errorf("got port %d, key %q, bind %q; want %d, %q, %q", s.Port, string(s.APIKey), s.Bind, test.port, string(test.key), test.bind)
			}
		})
	}
}

func TestDocstoreSetting(t *testing.T) {
	for text, want := range map[string]bool{"": true, "1": true, "0": false, "off": false} {
		if got := settingsOf(t, []string{"DOCSTORE_ENABLED=" + text}).DocstoreEnabled; got != want {
			t.Errorf("DOCSTORE_ENABLED=%s: got %v", text, got)
		}
	}
}

func TestValues(t *testing.T) {
	for text, want := range map[string]bool{"1": true, "true": true, "on": true, "ON": true, "0": false, "false": false, "off": false, "": false} {
		if s := settingsOf(t, []string{"SQLITE_ENABLED=" + text}); s.SQLiteEnabled != want {
			t.Errorf("SQLITE_ENABLED=%s: got %v", text, s.SQLiteEnabled)
		}
	}
	if s := settingsOf(t, nil, "--sqlite-enabled"); !s.SQLiteEnabled {
		t.Error("--sqlite-enabled without a value is off")
	}
	s := settingsOf(t, []string{"CORS_ALLOWED_ORIGINS=https://a.example, http://localhost:3000,*", "DATA_DIR=x",
		"CLUSTER_PEERS=n1=127.0.0.1:7001, n2=127.0.0.1:7002"}, "--advertise-url", "https://node.example:8443/, http://n2:9917", "--node-id", "n2")
	if want := (settings.Origins{"https://a.example", "http://localhost:3000", "*"}); !reflect.DeepEqual(s.CORSAllowedOrigins, want) {
		t.Errorf("origins %q, want %q", s.CORSAllowedOrigins, want)
	}
	if want := (settings.Peers{{ID: "n1", Address: "127.0.0.1:7001"}, {ID: "n2", Address: "127.0.0.1:7002"}}); !reflect.DeepEqual(s.Peers, want) {
		t.Errorf("peers %v, want %v", s.Peers, want)
	}
	if s.ClusterAddr != "127.0.0.1:7002" {
		t.Errorf("peer address %s, want this node's entry of the list", s.ClusterAddr)
	}
	if !slices.Equal(s.AdvertiseURL, []string{"https://node.example:8443", "http://n2:9917"}) {
		t.Errorf("advertised %s", s.AdvertiseURL)
	}
	s = settingsOf(t, []string{"CLUSTER_BIND=0.0.0.0:1", "CLUSTER_INSECURE_PEERS=1"}, "--data-dir", "x", "--join", "db1:1,db2:1", "--non-voter", "--cluster-addr", "db3:1")
	if s.ClusterBind != "0.0.0.0:1" {
		t.Errorf("the peer port listens on %q", s.ClusterBind)
	}
	if want := (settings.Members{"db1:1", "db2:1"}); !reflect.DeepEqual(s.Join, want) || !s.NonVoter {
		t.Errorf("join %v, want %v", s.Join, want)
	}
}

func TestPrioritySetting(t *testing.T) {
	if s := settingsOf(t, []string{"CLUSTER_PRIORITY=-010"}); s.Priority != -10 {
		t.Errorf("the variable gives %d", s.Priority)
	}
	if s := settingsOf(t, nil, "--priority", "-3"); s.Priority != -3 {
		t.Errorf("the flag gives %d", s.Priority)
	}
}

// TestLegacyNames checks that a path with quotes, ~ or $ is accepted if it exists. Earlier releases took
// such paths literally and may have stored data there.
func TestLegacyNames(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{`"data"`, "data ", "~", "$HOME", "${DIR}"} {
		if err := os.Mkdir(name, 0o700); err != nil {
			t.Fatal(err)
		}
		if s := settingsOf(t, []string{"DATA_DIR=" + name}); string(s.DataDir) != name {
			t.Errorf("got %q, want %q", s.DataDir, name)
		}
	}
	// These names are always accepted, because no shell would expand them.
	for _, name := range []string{"a$", "a$.b", "5$-", "a b", "a~"} {
		settingsOf(t, nil, "--data-dir", name)
	}
}

// TestSettingWarnings checks that each setting that is accepted but would not work as intended causes a
// warning that names it, and that the defaults cause no warning.
func TestSettingWarnings(t *testing.T) {
	if doubts := new(settingsOf(t, nil)).Warnings(); len(doubts) > 0 {
		t.Errorf("the defaults: %q", doubts)
	}
	for _, pair := range []string{"WAL_SEGMENT_MAX_BYTES=10", `API_KEY="x"`, "MAX_JSON_BYTES=20000000", "REQUEST_TIMEOUT_SECS=1"} {
		s := settingsOf(t, []string{pair})
		name, _, _ := strings.Cut(pair, "=")
		if doubts := s.Warnings(); len(doubts) != 1 || !strings.Contains(doubts[0], name) {
			t.Errorf("%s: %q", pair, doubts)
		}
		if least := s.EventConfig().SegmentBytes; least < 1<<10 {
			t.Errorf("%s: segments of %d bytes", pair, least)
		}
	}
}

// TestEverySetting checks that the names of the environment variables and flags have not changed, because
// existing deployments depend on them.
func TestEverySetting(t *testing.T) {
	var got []string
	eachSetting(t, func(flag *kong.Flag) {
		got = append(got, "--"+flag.Name+" "+strings.Join(flag.Envs, ","))
		for _, variable := range flag.Envs {
			if kebab := strings.ToLower(strings.ReplaceAll(variable, "_", "-")); len(flag.Envs) == 1 && kebab != flag.Name &&
				kebab != "cluster-"+flag.Name && kebab != "backup-"+flag.Name && kebab != flag.Name+"-addr" {
				t.Errorf("the flag of %s is --%s", variable, flag.Name)
			}
		}
	})
	golden(t, "settings.txt", strings.Join(got, "\n")+"\n")
}

// TestVariablesOfPlainTexts checks that environment variables also set the flags of type string, which kong
// parses without a custom decoder.
func TestVariablesOfPlainTexts(t *testing.T) {
	parser, err := newParser(&commandLine{}, settings.NewEnvironment([]string{"AWS_ENDPOINT_URL=http://s3", "KISSVDB_ENDPOINTS=http://n1"}), io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{"serve": "http://s3", "backup x": "http://s3", "restore x --data-dir y": "http://s3", "bench": "http://n1"} {
		parsed, err := parser.Parse(strings.Fields(command))
		if err != nil {
			t.Errorf("%s: %v", command, err)
			continue
		}
		for _, flag := range parsed.Selected().Flags {
			if text, plain := flag.Target.Interface().(string); plain && strings.Contains(flag.Name, "endpoint") && text != want {
				t.Errorf("%s --%s: %q", command, flag.Name, text)
			}
		}
	}
}

// golden compares got with the named file in testdata. With -update, it rewrites the file instead.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is stale (run the test with -update and look at the difference); got:\n%s", path, got)
	}
}

// TestSettingsPage checks that the table in docs/SETTINGS.md matches the Settings struct.
func TestSettingsPage(t *testing.T) {
	const path, begin, end = "../../../docs/SETTINGS.md", "<!-- settings: begin -->\n", "<!-- settings: end -->"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), begin)
	table, after, foundEnd := strings.Cut(rest, end)
	if !found || !foundEnd {
		t.Fatalf("%s has no %q ... %q", path, begin, end)
	}
	want := settingsTable(t)
	if table == want {
		return
	}
	if !*update {
		t.Fatalf("the table of %s is stale: run the test with -update", path)
	}
	if err := os.WriteFile(path, []byte(before+begin+want+end+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// settingsTable formats the settings as a Markdown table.
func settingsTable(t *testing.T) string {
	var table strings.Builder
	table.WriteString("| variable | flag | default | |\n|---|---|---|---|\n")
	eachSetting(t, func(flag *kong.Flag) {
		variables := "-"
		if len(flag.Envs) > 0 {
			variables = "`" + strings.Join(flag.Envs, "`, then `") + "`"
		}
		value := "unset"
		switch {
		case flag.HasDefault:
			value = "`" + flag.Default + "`"
		case flag.IsBool():
			value = "off"
		case strings.Contains(flag.PlaceHolder, "BIND") || strings.Contains(flag.PlaceHolder, "DATA_DIR"):
			value = "`" + flag.PlaceHolder + "`"
		}
		fmt.Fprintf(&table, "| %s | `--%s` | %s | %s |\n", variables, flag.Name, value, flag.Help)
	})
	return table.String()
}

// TestPackagedSettings checks that a node accepts every setting in the Debian package's env file.
func TestPackagedSettings(t *testing.T) {
	text, err := os.ReadFile("../debian/env")
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{"AWS_ACCESS_KEY_ID": true, "AWS_SECRET_ACCESS_KEY": true, "AWS_REGION": true}
	eachSetting(t, func(flag *kong.Flag) {
		for _, name := range flag.Envs {
			known[name] = true
		}
	})
	environ := []string{"DATA_DIR=/var/lib/kissvdb"}
	for _, line := range regexp.MustCompile(`(?m)^#?([A-Z_]+)=.*$`).FindAllStringSubmatch(string(text), -1) {
		environ = append(environ, strings.TrimPrefix(line[0], "#"))
		if !known[line[1]] {
			t.Errorf("%s is no setting", line[1])
		}
	}
	if s := settingsOf(t, environ, "serve"); len(s.Peers) != 3 || s.BackupTo == "" {
		t.Errorf("%+v", s)
	}
}

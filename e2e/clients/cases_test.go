package clients_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// casesKey is the API key of the cluster.
const casesKey = "0123456789abcdef0123456789abcdef"

// A driver is a program that executes the calls in cases.json with the client library of one language; see
// api/client/testdata/README.md.
type driver struct {
	name string
	// command starts the driver's process. It is nil for the Go client, which runs in this process.
	command []string
}

var drivers = []driver{
	{name: "go"},
	{name: "javascript", command: []string{"node", clientDir + "js/driver.js"}},
	{name: "python", command: []string{"python3", clientDir + "python/driver.py"}},
	{name: "python async", command: []string{"python3", clientDir + "python/driver.py", "async"}},
}

// sampledDrivers returns the drivers of a slow test. The sample leaves out the asynchronous Python client, from whose
// source the other Python client is generated.
func sampledDrivers() []driver { return testenv.Sample(drivers[:3], drivers) }

// TestCases runs api/client/testdata/cases.json with the client of each language.
func TestCases(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes several elections")
	}
	text, err := os.ReadFile(clientDir + "testdata/cases.json")
	must(t, err)
	var cases []struct {
		Name  string
		Long  bool
		Steps []step
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	must(t, decoder.Decode(&cases))
	for _, d := range sampledDrivers() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &suite{t: t, nodes: startGateways(t, 3, withProvider(t))}
			s.start(d)
			for _, c := range cases {
				if c.Long && testenv.Short() {
					continue
				}
				s.saved = map[string]any{}
				if !t.Run(c.Name, func(t *testing.T) { s.run(t, c.Steps) }) && s.broken {
					return
				}
			}
		})
	}
}

// A step is one action of a test case in cases.json: a client call, an injected fault, or a raw HTTP
// request.
type step struct {
	Call      string
	Args      map[string]any
	Want      any
	Error     string
	Message   string
	Status    int
	Operation *int
	Save      string
	Length    *int
	Tolerance float64
	WithinMs  int64 `json:"within_ms"`

	Fault, Node string

	HTTP, Body, Contains string
	Pad                  int
	Fill                 string
}

// A suite runs the test cases in cases.json with one client library.
type suite struct {
	t       *testing.T
	nodes   *gateways
	calls   io.Writer
	results *json.Decoder
	broken  bool // the driver has stopped responding
	saved   map[string]any
	tokens  int                // number of tokens signed
	kill    context.CancelFunc // ends the driver
}

// hangTime is how long a driver may take for one call, or to exit, before it is killed.
const hangTime = 3 * time.Minute

// start starts the driver. It ends with the test.
func (s *suite) start(d driver) {
	ctx, cancel := context.WithCancel(context.Background())
	s.kill = cancel
	if d.command == nil {
		in, calls := io.Pipe()
		stdout, out, err := os.Pipe() // It has a buffer, because the decoder may leave the newline after a result unread.
		must(s.t, err)
		done := make(chan error, 1)
		go func() { done <- errors.Join(drive(ctx, in, out), out.Close()) }()
		s.calls, s.results = calls, json.NewDecoder(stdout)
		s.t.Cleanup(func() {
			calls.Close()
			cancel()
			must(s.t, errors.Join(<-done, stdout.Close()))
		})
		return
	}
	statScripts()
	if _, err := exec.LookPath(d.command[0]); err != nil {
		cancel()
		if os.Getenv("CI") != "" {
			s.t.Fatal(err)
		}
		s.t.Skipf("%s is not installed: the client for it is not tested", d.command[0])
	}
	cmd := exec.CommandContext(ctx, d.command[0], d.command[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	calls, err := cmd.StdinPipe()
	must(s.t, err)
	stdout, err := cmd.StdoutPipe()
	must(s.t, err)
	must(s.t, cmd.Start())
	s.calls, s.results = calls, json.NewDecoder(stdout)
	s.t.Cleanup(func() {
		calls.Close()
		defer time.AfterFunc(hangTime, s.kill).Stop()
		if err := cmd.Wait(); err != nil {
			s.t.Errorf("%s: %v", d.name, err)
		}
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", d.name, &stderr)
		}
		cancel()
	})
}

// run runs the steps of a case. It stops at the first failure, since later steps depend
// on it.
func (s *suite) run(t *testing.T, steps []step) {
	defer s.nodes.fault(t, "restart", "")
	if steps[0].Call != "open" {
		steps = append([]step{{Call: "open"}}, steps...)
	}
	for i, step := range steps {
		if step.Fault != "" {
			s.nodes.fault(t, step.Fault, step.Node)
			continue
		}
		do, start := s.call, time.Now()
		if step.HTTP != "" {
			do = s.request
		} else if step.Fill != "" {
			do = s.fill
		}
		err := do(&step)
		if took := time.Since(start); step.WithinMs > 0 && took.Milliseconds() > step.WithinMs {
			err = errors.Join(err, fmt.Errorf("it took %v", took))
		}
		if err != nil {
			t.Fatalf("step %d, %s %v: %v", i+1, step.Call+step.HTTP, step.Args, err)
		}
	}
}

// request sends the request of a step to the leader, without the client.
func (s *suite) request(step *step) error {
	method, path, _ := strings.Cut(step.HTTP, " ")
	text := step.Body
	if step.Pad > 0 {
		text = strings.Replace(text, "~", strings.Repeat("x", step.Pad-len(text)+1), 1)
	}
	req, err := http.NewRequest(method, s.nodes.cluster.Leader().URL+path, strings.NewReader(text))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + casesKey}, "Content-Type": {"application/json"}}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || !strings.Contains(string(body), step.Contains) {
		return fmt.Errorf("%s, want %s: %v", body, step.Contains, err)
	}
	s.saved[step.Save], err = strconv.ParseFloat(res.Header.Get("Kiss-Offset"), 64)
	return err
}

// fill writes 1,250 keys, which is more than one page.
func (s *suite) fill(prefix *step) error {
	for batch := range 5 {
		var puts []string
		for i := range 250 {
			puts = append(puts, fmt.Sprintf(`{"key":"%s%d-%d","value":0}`, prefix.Fill, batch, i))
		}
		body := `{"operations":[` + strings.Join(puts, ",") + `]}`
		if err := s.request(&step{HTTP: "POST /v1/state/batch_put", Body: body}); err != nil {
			return err
		}
	}
	return nil
}

// resolve returns value with "$name" and "$name.member" replaced by the saved results.
func (s *suite) resolve(value any) any {
	switch value := value.(type) {
	case string:
		name, member, nested := strings.Cut(strings.TrimPrefix(value, "$"), ".")
		if saved, ok := s.saved[name]; ok && strings.HasPrefix(value, "$") {
			if !nested {
				return saved
			} else if found := saved.(map[string]any)[member]; found != nil {
				return found
			}
		}
	case map[string]any:
		object := map[string]any{}
		for name, member := range value {
			object[name] = s.resolve(member)
		}
		return object
	case []any:
		list := []any{}
		for _, element := range value {
			list = append(list, s.resolve(element))
		}
		return list
	}
	return value
}

// arguments returns the arguments of a call for the driver.
func (s *suite) arguments(step *step) (args map[string]any, err error) {
	args = s.resolve(step.Args).(map[string]any)
	if step.Call == "open" {
		args["endpoints"] = s.nodes.endpoints(s.t, args["endpoints"])
		if args["key"] != "" {
			args["key"] = casesKey
		}
	}
	if token, ok := args["token"]; ok {
		s.tokens++
		var claims access.Claims
		if read, ok := token.(string); ok {
			claims.Read = strings.Fields(read)
		} else if text, err := json.Marshal(token); err != nil || json.Unmarshal(text, &claims) != nil {
			return nil, fmt.Errorf("%v are no claims", token)
		}
		claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour + time.Duration(s.tokens)*time.Minute))
		args["token"], err = access.Sign(casesKey, claims)
	}
	return args, err
}

// call makes the client call that step describes, and returns an error if the result is not the expected
// one.
func (s *suite) call(step *step) error {
	args, err := s.arguments(step)
	if err != nil {
		return err
	}
	line, err := json.Marshal(map[string]any{"call": step.Call, "args": args})
	if err != nil {
		return err
	}
	var got struct {
		Result         any
		Error, Message string
		Status         int
		Operation      *int
	}
	defer time.AfterFunc(hangTime, s.kill).Stop()
	if _, err = s.calls.Write(append(line, '\n')); err == nil {
		err = s.results.Decode(&got)
	}
	if step.Call == "open" {
		s.nodes.reset() // ignore the previous client's requests
	}
	switch {
	case err != nil:
		s.broken = true
		return fmt.Errorf("the driver: %w", err)
	case got.Error != step.Error && (got.Error == "" || step.Error != "any"):
		return fmt.Errorf("error %q, want %q: %s", got.Error, step.Error, got.Message)
	case !strings.Contains(got.Message, step.Message) || step.Status != 0 && got.Status != step.Status:
		return fmt.Errorf("the error is %d %q, want %d %q", got.Status, got.Message, step.Status, step.Message)
	case step.Operation != nil && (got.Operation == nil || *got.Operation != *step.Operation):
		return fmt.Errorf("the error names operation %v, want %d", got.Operation, *step.Operation)
	}
	if step.Save != "" {
		s.saved[step.Save] = got.Result
	}
	if list, _ := got.Result.([]any); step.Length != nil && len(list) != *step.Length {
		return fmt.Errorf("%d results, want %d", len(list), *step.Length)
	}
	if step.Want == nil {
		return nil
	}
	return match(s.resolve(step.Want), got.Result, max(step.Tolerance, 1e-6))
}

// match returns an error unless got matches the pattern want.
func match(want, got any, tolerance float64) error {
	unequal := fmt.Errorf("%v, want %v", got, want)
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		if !ok {
			return unequal
		}
		for name, value := range want {
			if err := match(value, object[name], tolerance); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	case []any:
		list, ok := got.([]any)
		if !ok || len(list) != len(want) {
			return unequal
		}
		for i, value := range want {
			if err := match(value, list[i], tolerance); err != nil {
				return fmt.Errorf("%d: %w", i, err)
			}
		}
	case float64:
		if number, ok := got.(float64); !ok || math.Abs(number-want) > tolerance {
			return unequal
		}
	default:
		if want != got {
			return unequal
		}
	}
	return nil
}

// startGateways starts a cluster of n nodes that clients reach through gateways.
func startGateways(t *testing.T, n int, options ...func(*api.Config)) *gateways {
	f := newGateways(t, n)
	f.cluster = clienttest.Start(t, len(f.all), clienttest.Options{Node: f.configure, API: func(cfg *api.Config) {
		cfg.APIKey = casesKey
		for _, option := range options {
			option(cfg)
		}
	}})
	for i, m := range f.cluster.Members() {
		f.all[i].member = m
		f.all[i].open(t)
	}
	return f
}

// withProvider starts a provider of embeddings that refuses the word "poison", and returns the option that uses it.
func withProvider(t *testing.T) func(*api.Config) {
	provider := embeddingtest.New(64)
	provider.Fail(embeddingtest.Faults{Poison: "poison"})
	server := httptest.NewServer(provider)
	t.Cleanup(server.Close)
	return func(cfg *api.Config) { cfg.EmbedURL = server.URL }
}

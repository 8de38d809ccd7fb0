package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

const (
	// devPortStep is the distance between the API ports of consecutive nodes. A node's peer port is its API
	// port plus one.
	devPortStep  = 10
	devMaxNodes  = 9 // the limit of --nodes
	devReadyTime = 60 * time.Second
	devReadyPoll = 50 * time.Millisecond
)

// Dev runs a cluster of separate processes on this machine.
type Dev struct {
	App       settings.Path   `placeholder:"DIR" help:"Develop the application whose migrations and statements are in this folder."`
	Types     settings.Path   `placeholder:"FILE" help:"With --app, write TypeScript declarations for the sets to FILE after each deployment."`
	Nodes     int64           `default:"3" max:"9" help:"Number of nodes."`
	DataDir   settings.Path   `default:"./data" help:"Folder for the data, with a folder for each node in it."`
	Ephemeral bool            `help:"Use a temporary folder for the data, and delete it at the end."`
	Port      int64           `default:"9917" max:"65000" help:"API port of the first node. The next nodes use ports 10 higher each. The peer port is always one above the API port."`
	APIKey    settings.Secret `env:"RUSTKISS_API_KEY,API_KEY,KISSVDB_API_KEY" placeholder:"KEY" help:"Key that every request must have. Unset leaves the API open, except with --app."`
	TokenKey  settings.Secret `env:"TOKEN_KEY" placeholder:"KEY" help:"Key that signs access tokens, if the API requires a key. Unset is the API key."`
	settings.SignIn
	settings.Public
	settings.Gates
	settings.Embedding

	keepsKey bool // true if the API key is generated, and kept with the data
}

// Help returns the long text of --help.
func (*Dev) Help() string {
	return "Starts each node as a separate process, so that you can kill one, and stops all of them on Ctrl-C. " +
		"The nodes listen only on loopback. Other settings come from environment variables.\n\n" +
		"With --app, it deploys the folder, and deploys the statements again whenever you save them. It keeps an API key " +
		"with the data, serves the set public to visitors and the set app to signed-in users, and runs an OpenID provider " +
		"that needs no passwords, two ports above the first node. Examples:\n\n" +
		"  kissvdb dev --ephemeral\n" +
		"  kissvdb dev --app db --types src/calls.d.ts"
}

// devNode is a node of the cluster: its settings and, once started, its process.
type devNode struct {
	id   string
	port int64
	dir  string
	*child.Process
}

func (n *devNode) url() string { return loopbackURL(n.port) }

func urlsOf(nodes []*devNode) (urls []string) {
	for _, node := range nodes {
		urls = append(urls, node.url())
	}
	return urls
}

func loopbackURL(port int64) string { return "http://" + loopback(port) }

func loopback(port int64) string { return net.JoinHostPort("127.0.0.1", strconv.FormatInt(port, 10)) }

// Run starts the nodes and supervises them until ctx ends. It fails if the cluster does not start.
func (c *Dev) Run(ctx context.Context, p *Program) (err error) {
	// A mistake in the settings of embedding, sign-in, visitors or gates is reported once, instead of by each node.
	warnings, err := settings.CheckProviders(c.APIKey, c.SignIn, c.Public, c.Gates)
	p.warn(append(p.env().Warnings(), warnings...))
	if err != nil {
		return err
	}
	// Handle all signals that would end the process, so that no node keeps running.
	always := func(os.Signal) bool { return true }
	ctx, end := p.notifyContext(ctx, always, syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGQUIT)
	defer end()
	if c.Ephemeral {
		dir, err := os.MkdirTemp("", "kissvdb-dev-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		c.DataDir = settings.Path(dir)
	}
	if c.DataDir == "" {
		return usage.Invalid("--data-dir", "is empty")
	}
	// Use an absolute path, because the user might run a node's restart command from another directory.
	dir, err := filepath.Abs(string(c.DataDir))
	if err != nil {
		return err
	}
	c.DataDir = settings.Path(dir)
	nodes := c.plan()
	if err := checkPortsFree(nodes); err != nil {
		return err
	}
	unlock, err := lockDevData(dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.keepAPIKey(); err != nil {
		return err
	}
	// The nodes fetch the provider's keys when they start.
	stopProvider, err := c.startProvider()
	if err != nil {
		return err
	}
	defer stopProvider()
	return c.runNodes(ctx, p, nodes)
}

// runNodes starts the nodes, and supervises them until ctx ends.
func (c *Dev) runNodes(ctx context.Context, p *Program, nodes []*devNode) error {
	for _, node := range nodes {
		if err := os.MkdirAll(node.dir, 0o755); err != nil {
			return err
		}
	}
	variables := append(childEnviron(p.Environ), "LOGS="+devLogLevel(p.env()))
	variables = slices.Concat(variables, c.SignIn.Variables(), c.Public.Variables(), c.Gates.Variables())
	embedURL := string(c.EmbedURL)
	if env := p.env(); embedURL == "" && env.WhyIgnored("EMBED_URL") != "" {
		embedURL = env["EMBED_URL"] // The nodes ignore it too, and tell their clients why.
	}
	variables = append(variables, "EMBED_URL="+embedURL)
	environ := variables
	for _, key := range c.keys() {
		// Pass the key in the environment, because other users of this machine can see command-line flags.
		environ = append(slices.Clone(environ), key.variable+"="+string(key.value))
		if err := key.write(); err != nil {
			return err
		}
		defer os.Remove(key.file)
	}
	group, err := child.NewGroup(environ, p.Stderr)
	if err != nil {
		return err
	}
	defer awaitRestarted(ctx, string(c.DataDir))
	defer group.Stop()
	for _, node := range nodes {
		if node.Process, err = group.Start(node.id, c.arguments(node, nodes)); err != nil {
			return err
		}
	}
	cluster, err := client.Open(client.Config{Endpoints: []string{nodes[0].url()}, APIKey: string(c.APIKey)})
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := c.waitReady(ctx, cluster, nodes); err != nil || ctx.Err() != nil {
		return err
	}
	view, err := cluster.At(nodes[0].url()).Cluster(ctx)
	if err != nil {
		return err
	}
	prefix, err := c.assignments(variables)
	if err != nil {
		return err
	}
	return c.supervise(ctx, p, view, nodes, func(node *devNode) string {
		return prefix + group.CommandLine(c.arguments(node, nodes))
	})
}

// supervise is called once the cluster is ready. It writes the file through which client commands find the
// nodes (see devRecord), deploys the application, prints instructions, and then reports each node that
// exits, until ctx ends. The callback restart returns the shell command that restarts a node.
func (c *Dev) supervise(
	ctx context.Context, p *Program, view *client.Cluster, nodes []*devNode, restart func(*devNode) string,
) error {
	if withdraw, err := c.record(view.ID, nodes).publish(c.Port); err != nil {
		fmt.Fprintf(p.Stderr, "warning: commands need the API key, if any, and --endpoints while n1 is down: %v\n", err)
	} else {
		defer withdraw()
	}
	ctx, cancel := context.WithCancel(ctx)
	var deployments sync.WaitGroup
	defer deployments.Wait()
	defer cancel()
	if c.App != "" {
		cluster, err := client.Open(client.Config{
			Endpoints: urlsOf(nodes), APIKey: string(c.APIKey), RetryFor: retryTimeout,
			HTTP: (&devAccess{cluster: view.ID}).httpClient(),
		})
		if err != nil {
			return err
		}
		deployer := &devDeployer{p: p, cluster: cluster, dir: string(c.App), options: c.deployOptions(p), command: c.deployCommand()}
		deployer.start(ctx)
		deployments.Go(func() {
			defer cluster.Close()
			deployer.follow(ctx)
		})
	}
	if err := c.printInstructions(p, view, nodes); err != nil {
		return err
	}
	watchNodes(ctx, p, nodes, restart)
	return nil
}

// record returns the devRecord of the cluster with the given id.
func (c *Dev) record(id string, nodes []*devNode) *devRecord {
	record := &devRecord{Cluster: id, Others: urlsOf(nodes[1:])}
	if c.App != "" && c.APIKey != "" {
		record.APIKeyFile = c.keys()[0].file
		if c.TokenKey != "" {
			record.TokenKeyFile = c.keys()[1].file
		}
	}
	return record
}

// plan returns the nodes with their names and ports.
func (c *Dev) plan() []*devNode {
	var nodes []*devNode
	for i := range c.Nodes {
		id := "n" + strconv.FormatInt(i+1, 10)
		nodes = append(nodes, &devNode{id: id, port: c.Port + i*devPortStep, dir: filepath.Join(string(c.DataDir), id)})
	}
	return nodes
}

// checkPortsFree returns an error if the API port or the peer port of any node is in use.
func checkPortsFree(nodes []*devNode) error {
	for _, node := range nodes {
		for _, port := range []int64{node.port, node.port + 1} {
			listener, err := listenFor(node.id, port)
			if err != nil {
				return err
			}
			listener.Close()
		}
	}
	return nil
}

// listenFor listens on a port of loopback. Its error names the port's user.
func listenFor(user string, port int64) (net.Listener, error) {
	listener, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return nil, fmt.Errorf("port %d for %s: %w; stop what listens there or choose other ports with --port", port, user, err)
	}
	return listener, nil
}

// arguments returns the command line of a node.
func (c *Dev) arguments(node *devNode, nodes []*devNode) []string {
	var peers []string
	for _, other := range nodes {
		peers = append(peers, other.id+"="+loopback(other.port+1))
	}
	arguments := []string{"serve", "--node-id", node.id,
		"--bind", "127.0.0.1", "--port", strconv.FormatInt(node.port, 10),
		"--data-dir", node.dir, "--peers", strings.Join(peers, ","), "--sqlite-enabled"}
	if c.APIKey == "" {
		// This cluster has no API key. Say so with an empty flag, so that the node does not pick up a key
		// from the environment if the user restarts it from another terminal.
		arguments = append(arguments, "--api-key=")
	}
	return arguments
}

// devKey is the API key or the token key of a dev cluster. While the cluster runs, the key is also stored
// in a file that only its owner can read, so that the printed example commands work in another terminal
// without showing the key.
type devKey struct {
	variable, file string
	value          settings.Secret
}

// keys returns the keys that the nodes need. The API key comes first, and the token key second.
func (c *Dev) keys() (keys []devKey) {
	if c.APIKey != "" {
		keys = append(keys, devKey{"RUSTKISS_API_KEY", filepath.Join(string(c.DataDir), "api-key"), c.APIKey})
		if c.TokenKey != "" {
			keys = append(keys, devKey{"TOKEN_KEY", filepath.Join(string(c.DataDir), "token-key"), c.TokenKey})
		}
	}
	if c.EmbedAPIKey != "" {
		keys = append(keys, devKey{"EMBED_API_KEY", filepath.Join(string(c.DataDir), "embed-api-key"), c.EmbedAPIKey})
	}
	return keys
}

func (k *devKey) write() error {
	if err := os.Remove(k.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// An old key file must be removed first. WriteFile would keep its permissions, which might let
		// other users read the key.
		return err
	}
	return os.WriteFile(k.file, []byte(k.value), 0o600)
}

// inShell returns a shell expression that reads the key from its file, so that the key itself is never
// printed.
func (k *devKey) inShell() string { return "$(cat " + child.ShellWord(k.file) + ")" }

// assignments returns the "NAME=value " prefix for a shell command that restarts a node. The prefix
// contains the keys and the node settings found in environ, except for the OTLP headers, which are secret.
// It also makes the node stop together with this process.
func (c *Dev) assignments(environ []string) (string, error) {
	parser, err := newParser(&settings.Settings{}, nil, io.Discard, func(int) {})
	if err != nil {
		return "", err
	}
	names := []string{"GOGC", "GOMEMLIMIT"}
	for _, flag := range parser.Model.Flags {
		if _, secret := flag.Target.Interface().(settings.Headers); !secret {
			names = append(names, flag.Envs...)
		}
	}
	var text strings.Builder
	text.WriteString(devRecordVariable + "=" + child.ShellWord(devRecordPath(fmt.Sprint(c.Port))) + " ")
	env := settings.NewEnvironment(environ)
	for _, name := range names {
		if value := env[name]; value != "" {
			text.WriteString(name + "=" + child.ShellWord(value) + " ")
		}
	}
	for _, key := range c.keys() {
		text.WriteString(key.variable + `="` + key.inShell() + `" `)
	}
	return text.String(), nil
}

// childEnviron returns the environment without variables that would contradict the
// flags of the nodes.
func childEnviron(environ []string) []string {
	var kept []string
	for _, pair := range environ {
		switch name, _, _ := strings.Cut(pair, "="); name {
		case "PORT_RUST_KISS_VDB", "PORT", "BIND_ADDR", "NODE_ID", "DATA_DIR", "SQLITE_ENABLED",
			"CLUSTER_ADDR", "CLUSTER_BIND", "CLUSTER_PEERS", "CLUSTER_JOIN", "CLUSTER_NON_VOTER",
			"CLUSTER_TLS_CERT", "CLUSTER_TLS_KEY", "CLUSTER_TLS_CA",
			"ADVERTISE_URL", "SQLITE_DB_PATH", "TLS_CERT", "TLS_KEY",
			"RUSTKISS_API_KEY", "API_KEY", "KISSVDB_API_KEY", "TOKEN_KEY", "EMBED_URL", "EMBED_API_KEY",
			"RUSTKISS_API_KEY_PREVIOUS", "API_KEY_PREVIOUS", "KISSVDB_API_KEY_PREVIOUS":
		default:
			kept = append(kept, pair)
		}
	}
	return kept
}

// devLogLevel returns the log level of the nodes, which log only errors by default.
func devLogLevel(env settings.Environment) string {
	return cmp.Or(env["LOGS"], env["RUST_LOG"], "error")
}

// waitReady waits until all nodes are ready. If a node exits first, waitReady returns an error instead of
// restarting it, because the node would only exit again.
func (c *Dev) waitReady(ctx context.Context, cluster *client.Client, nodes []*devNode) error {
	ctx, cancel := context.WithTimeoutCause(ctx, devReadyTime, errors.New("the cluster did not become ready in time"))
	defer cancel()
	for _, node := range nodes {
		for {
			if _, err := cluster.At(node.url()).Ready(ctx); err == nil {
				break
			}
			select {
			case <-node.Done():
				return fmt.Errorf("%s did not start: %s", node.id, node.Outcome())
			case <-ctx.Done():
				if errors.Is(ctx.Err(), context.Canceled) {
					return nil
				}
				return context.Cause(ctx)
			case <-time.After(devReadyPoll):
			}
		}
	}
	return nil
}

// watchNodes reports each node that exits, with the command that restarts it, until ctx
// ends.
func watchNodes(ctx context.Context, p *Program, nodes []*devNode, command func(*devNode) string) {
	ended := make(chan *devNode)
	for _, node := range nodes {
		go func() {
			<-node.Done()
			select {
			case ended <- node:
			case <-ctx.Done():
			}
		}()
	}
	for {
		select {
		case <-ctx.Done():
			fmt.Fprintln(p.Stdout, "\nStopping.")
			return
		case node := <-ended:
			fmt.Fprintf(p.Stdout, "\n%s (pid %d) ended: %s. Start it again, in another terminal, with:\n  %s\n\n",
				node.id, node.PID(), node.Outcome(), command(node))
		}
	}
}

// Package server runs a node as a process: it opens the node and its API, and stops both in order.
//
//	server.go  startup, signals, restarts and shutdown
//	config.go  the configuration of the node and the API, from the settings
//	files.go   the shares of the limit of open files
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/keypair"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/otlp"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/systemd"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

// These timeouts let a node stop within 5 s. Of the total stopTimeout, transferring leadership may take
// handoverTimeout, finishing in-flight requests may take drainTimeout, and closing the node gets the
// remainder.
const (
	handoverTimeout = time.Second
	drainTimeout    = 1500 * time.Millisecond
	stopTimeout     = 4500 * time.Millisecond
)

// resignTimeout is how long a transient node keeps trying to become a non-voter when it stops. A transient
// node is a member of the cluster only while it runs; see Settings.Transient. Before the leader can demote
// the node, it might have to remove members that have just failed, which takes up to 15 s.
const resignTimeout = 20 * time.Second

// fullDiskPause is the time between two attempts to start a node whose disk is too full for that.
const fullDiskPause = 5 * time.Second

// A Server runs one node and its API.
type Server struct {
	settings.Settings
	Version string
	Env     settings.Environment
	Stderr  io.Writer // receives the log

	// NotifyContext returns a child of ctx that is canceled when ends returns true for one of the wanted signals.
	NotifyContext func(ctx context.Context, ends func(os.Signal) bool, wanted ...os.Signal) (context.Context, context.CancelFunc)

	// Builders and MemoryLimit are the results of tuning.Start. Their zero values select the node's defaults.
	Builders    int
	MemoryLimit func() uint64

	// ApplyFailpoint, if not nil, lets a test inject an error when the node applies a log entry.
	ApplyFailpoint func(entry []byte) error
}

// Run runs the node until ctx ends or the node fails. If the node's data is damaged, Run restarts the node,
// which then copies the data from the other nodes. If the disk is too full to start the node, Run keeps trying.
func (s *Server) Run(ctx context.Context) error {
	if err := s.CheckReachable(ctx); err != nil {
		return err
	}
	base := settings.NewLogger(s.Stderr, s.Logs, s.LogFormat)
	log := settings.ProgramLogger(base, s.NodeID)
	// Libraries that use the standard log package write to this logger too.
	slog.SetDefault(log)
	for _, warning := range s.Env.Warnings() {
		log.Warn(warning)
	}
	pair, err := s.apiKeyPair(log)
	if err != nil {
		return err
	}
	peerPair, err := s.peerKeyPair(log)
	if err != nil {
		return err
	}
	manager := systemd.New(s.Env, log)
	ctx, end := s.NotifyContext(ctx, signalHandler(log, manager, pair, peerPair), syscall.SIGHUP, syscall.SIGPIPE)
	defer end()
	go manager.Watch(ctx)
	if !s.awaitOwnNames(ctx, log, net.Listen) {
		return nil
	}
	files := shareFiles(fileLimit())
	cfg := s.nodeConfig(base, files)
	if peerPair != nil {
		cfg.Credentials = peerPair.Current
	}
	certificates, opened := certificateChecks(pair, peerPair), &openFiles{limit: files.limit}
	cfg.Checks = func() []node.Check { return append(certificates(), opened.check()) }
	if files.limit < lowFileLimit {
		log.Warn("the limit of open files is low: "+raiseLimitHint,
			"limit", files.limit, "connections_of_clients", files.clients)
	}
	tracer, flush := otlp.Open(s.otlpConfig(), log)
	defer flush()
	cfg.Tracer, cfg.ApplyFailpoint, cfg.MemoryLimit = tracer, s.ApplyFailpoint, s.MemoryLimit
	for {
		apiCfg := s.apiConfig(base, pair, peerPair, files)
		apiCfg.EmbedDisabled = s.Env.WhyIgnored("EMBED_URL")
		apiCfg.Tracer = tracer
		restart, err := s.serve(ctx, cfg, apiCfg, pair, manager)
		if !restart {
			return err
		}
		log.Error("restarting the node", "cause", err)
		if space.Lacking(err) && !task.Sleep(ctx, fullDiskPause) {
			return err
		}
	}
}

// signalHandler returns a function that handles a signal and reports whether the node must stop. SIGHUP
// stops the node if the process has a controlling terminal, and otherwise reloads the certificates. SIGPIPE
// never stops the node.
func signalHandler(log *slog.Logger, manager *systemd.Notifier, pairs ...*keypair.Pair) (ends func(os.Signal) bool) {
	terminal := hasTerminal()
	return func(s os.Signal) bool {
		if s != syscall.SIGHUP || terminal {
			return s == syscall.SIGHUP
		}
		log.Info("SIGHUP: reloading the certificates; other settings need a restart")
		manager.Reload(func() {
			for _, pair := range pairs {
				if pair != nil {
					pair.Reload()
				}
			}
		})
		return false
	}
}

// certificateChecks returns a function that runs the health checks of the API and peer certificates. Either
// key pair may be nil.
func certificateChecks(pair, peerPair *keypair.Pair) func() []node.Check {
	return func() (checks []node.Check) {
		if pair != nil {
			checks = append(checks, pair.Check("api_certificate", "TLS_CERT"))
		}
		if peerPair != nil {
			checks = append(checks, peerPair.Check("peer_certificate", "CLUSTER_TLS_CERT"))
		}
		return checks
	}
}

// serve opens the node and serves the API until ctx ends or an error occurs. restart is true if opening the
// node again can overcome that error.
func (s *Server) serve(
	ctx context.Context, cfg node.Config, apiCfg api.Config, pair *keypair.Pair, manager *systemd.Notifier,
) (restart bool, err error) {
	log := settings.ProgramLogger(cfg.Logger, s.NodeID)
	listener, err := s.listen(ctx)
	if err != nil {
		return false, err
	}
	defer listener.Close()
	s.logWarnings(log)
	manager.Starting()
	n, err := openNode(ctx, cfg)
	if err != nil {
		return space.Lacking(err) && ctx.Err() == nil, err
	}
	server := api.New(apiCfg, n)
	served := make(chan error, 1)
	go func() { served <- server.Serve(withTLS(listener, pair)) }()
	s.logStart(log)
	manager.Serving(strings.Join(s.Advertised(), ","), n.Health.Live)
	handover, drain := handoverTimeout, time.Duration(s.DrainSecs)*time.Second
	select {
	case <-ctx.Done():
		log.Info("stopping", "drain", drain)
		manager.Stopping(drain + 2*stopTimeout)
		server.Leave()
		select {
		case <-leave(n, drain, log):
		case err = <-n.Fatal():
		case err = <-served:
		}
	case err = <-n.Fatal():
		err = fmt.Errorf("the node failed: %w", err)
		// A failed node must stop responding at once, so do not wait for a leadership transfer.
		handover = 0
		restart = n.CanReopenAfter(err)
	case err = <-served:
	}
	return restart && ctx.Err() == nil, errors.Join(err, stop(server, n, handover))
}

// openNode opens the node. If ctx ends while the node is still reading its data, openNode waits for at most
// stopTimeout and then abandons the node, which has the same effect as a crash.
func openNode(ctx context.Context, cfg node.Config) (*node.Node, error) {
	type opened struct {
		node *node.Node
		err  error
	}
	done := make(chan opened, 1)
	go func() {
		n, err := node.Open(cfg)
		done <- opened{n, err}
	}()
	select {
	case o := <-done:
		return o.node, o.err
	case <-ctx.Done():
	}
	select {
	case o := <-done:
		return o.node, o.err
	case <-time.After(stopTimeout):
		return nil, errors.New("stopped while the node was opening its data")
	}
}

// withTLS wraps listener in TLS, unless pair is nil.
func withTLS(listener net.Listener, pair *keypair.Pair) net.Listener {
	if pair == nil {
		return listener
	}
	return tls.NewListener(listener, &tls.Config{
		MinVersion: tls.VersionTLS12, GetCertificate: pair.Certificate, NextProtos: []string{"h2", "http/1.1"},
	})
}

// leave tries in the background to make n a non-voter if n is transient. A transient node is a member of the
// cluster only while it runs; see Settings.Transient. The returned channel is closed once the attempt has
// ended and the drain period has passed.
func leave(n *node.Node, drain time.Duration, log *slog.Logger) <-chan struct{} {
	left, drained := make(chan struct{}), time.After(drain)
	go func() {
		defer close(left)
		ctx, cancel := context.WithTimeout(context.Background(), resignTimeout)
		defer cancel()
		if err := n.Members.Resign(ctx); err != nil {
			log.Warn("stopping while still a voter: the cluster may need this node for a majority", "error", err)
		}
		<-drained
	}()
	return left
}

// stop hands over leadership while requests are still accepted, ends the streams, waits
// for running requests, and closes the node.
func stop(server *api.Server, n *node.Node, handover time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	handingOver, cancelHandover := context.WithTimeout(ctx, handover)
	defer cancelHandover()
	// If this fails, n.Close tries again and returns the error.
	_ = n.Members.StepDown(handingOver)
	draining, cancelDraining := context.WithTimeout(ctx, drainTimeout)
	defer cancelDraining()
	// Requests that are still running after drainTimeout are abandoned.
	_ = server.Shutdown(draining)
	closed := make(chan error, 1)
	go func() { closed <- n.Close(ctx) }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
	}
	return errors.New("the node did not close in time; its data is in the same state as after a crash")
}

// awaitOwnNames waits until the host names on which this node listens resolve to this machine, because a
// container's DNS name is often published only after the container has started. A node that runs without
// peers does not wait. awaitOwnNames returns false if ctx ends first.
func (s *Server) awaitOwnNames(
	ctx context.Context, log *slog.Logger, listen func(network, address string) (net.Listener, error),
) bool {
	peerHost, _ := cmp.Or(s.ClusterBind, s.ClusterAddr).Split()
	for _, host := range []string{string(s.Bind), peerHost} {
		for tries := 0; s.Clustered() && net.ParseIP(host) == nil; tries++ {
			listener, err := listen("tcp", net.JoinHostPort(host, "0"))
			if err == nil {
				listener.Close()
			}
			_, unresolved := errors.AsType[*net.DNSError](err)
			if !unresolved && !errors.Is(err, syscall.EADDRNOTAVAIL) {
				break
			}
			if tries%40 == 0 {
				log.Warn("waiting until this node's name resolves to this machine; "+
					"check BIND_ADDR and the peer address",
					"name", host, "error", err)
			}
			if !task.Sleep(ctx, 250*time.Millisecond) {
				return false
			}
		}
	}
	return true
}

// listen opens the port of the API. A host that cannot be resolved is a usage error; a
// port that is in use is not.
func (s *Server) listen(ctx context.Context) (net.Listener, error) {
	resolving, cancel := context.WithTimeout(ctx, settings.ResolveTimeout)
	defer cancel()
	if _, err := net.DefaultResolver.LookupHost(resolving, string(s.Bind)); err != nil {
		return nil, usage.Invalid("BIND_ADDR (--bind)", err.Error())
	}
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", net.JoinHostPort(string(s.Bind), strconv.FormatInt(s.Port, 10)))
	if err != nil {
		return nil, fmt.Errorf("BIND_ADDR (--bind) and port of the API: %w", err)
	}
	return listener, nil
}

// apiKeyPair loads the TLS key pair of the API. It returns nil if none is configured.
func (s *Server) apiKeyPair(log *slog.Logger) (*keypair.Pair, error) {
	if s.TLSCert == "" {
		return nil, nil
	}
	pair, err := keypair.Open(log, nil, string(s.TLSCert), string(s.TLSKey))
	if err != nil {
		return nil, settings.UnusableFile("TLS_CERT, TLS_KEY", err)
	}
	return pair, nil
}

// peerKeyPair loads the TLS key pair of the peer port. It returns nil if none is configured.
func (s *Server) peerKeyPair(log *slog.Logger) (*keypair.Pair, error) {
	if s.ClusterTLSCert == "" {
		return nil, nil
	}
	check := func(credentials node.Credentials) error { return credentials.Check(string(s.NodeID)) }
	pair, err := keypair.Open(log, check, string(s.ClusterTLSCert), string(s.ClusterTLSKey), string(s.ClusterTLSCA))
	if err != nil {
		return nil, settings.UnusableFile(settings.PeerTLS, err)
	}
	return pair, nil
}

// logWarnings warns about settings that are convenient for tests but dangerous in
// production.
func (s *Server) logWarnings(log *slog.Logger) {
	if !settings.IsLoopback(string(s.Bind)) {
		log.Warn("the API is reachable from other machines: put it behind a proxy", "bind", s.Bind)
	}
	if !s.Keyed() {
		log.Warn("the API requires no key: set RUSTKISS_API_KEY")
	}
	if s.InsecurePeers {
		log.Warn("the connections between nodes are neither encrypted nor authenticated: use a trusted network")
	}
	if s.DataDir == "" {
		log.Warn("all data is in memory and will be lost when the node stops: set DATA_DIR")
	}
	for _, warn := range s.Warnings() {
		log.Warn(warn)
	}
}

// logStart logs the node's URL, data directory, access mode and version.
func (s *Server) logStart(log *slog.Logger) {
	access := "open"
	if s.Keyed() {
		access = "key"
	}
	data := cmp.Or(string(s.DataDir), "memory")
	log.Info("serving", "url", strings.Join(s.Advertised(), ","), "data", data, "access", access, "version", s.Version)
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	terminal.Close()
	return true
}

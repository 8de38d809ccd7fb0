package settings

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// DefaultClusterAddr is the default of ClusterAddr, unless Peers is set.
const DefaultClusterAddr HostPort = "127.0.0.1:9918"

// AfterApply checks combinations of settings. kong calls it after all values are set.
func (s *Settings) AfterApply() error {
	checks := []func() error{
		s.checkKeys, s.checkSignIn, s.checkPublic, s.checkGates,
		s.checkData, s.checkPeers, s.checkJoin, s.checkPeerAddress, s.checkPeerSafety,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// AfterApply applies --unsafe-bind. It refuses an empty bind address, and a TLS certificate without a key
// or vice versa.
func (e *Endpoint) AfterApply() error {
	switch {
	case e.UnsafeBind:
		e.Bind = "0.0.0.0"
	case e.Bind == "":
		return usage.Invalid("--bind", "is empty")
	}
	if (e.TLSCert == "") != (e.TLSKey == "") {
		return usage.Invalid("TLS_CERT, TLS_KEY", "must be set together")
	}
	return nil
}

func (s *Settings) checkKeys() error {
	switch {
	case s.TokenKey != "" && len(s.TokenKey) < access.MinKey:
		return usage.Invalid("TOKEN_KEY (--token-key)", ShortKey(s.TokenKey))
	case s.APIKeyPrevious != "" && !s.Keyed():
		return usage.Invalid("RUSTKISS_API_KEY_PREVIOUS (--api-key-previous)",
			"needs RUSTKISS_API_KEY (--api-key): without one, the API is open")
	}
	return nil
}

func (s *Settings) checkData() error {
	switch {
	case s.NodeID == "":
		return usage.Invalid("--node-id", "is empty")
	case s.BackupTo != "" && s.DataDir == "":
		return usage.Invalid("BACKUP_TO (--backup-to)",
			"needs DATA_DIR; to back up data that is only in memory, use kissvdb backup")
	case s.Clustered() && s.DataDir == "":
		return usage.Invalid("DATA_DIR (--data-dir)", "must be set for a cluster; only a single node can run in memory")
	}
	if s.BackupTo != "" {
		if err := s.Archive(s.BackupTo).Check(); err != nil {
			return UnusableFile("BACKUP_TO (--backup-to)", err)
		}
	}
	return nil
}

// checkPeers finds this node's entry in Peers and takes the peer address from it.
func (s *Settings) checkPeers() error {
	switch {
	case len(s.Peers) == 0 && s.Elastic:
		return usage.Invalid("CLUSTER_ELASTIC (--elastic)",
			"needs CLUSTER_PEERS (--peers): the nodes that are always members")
	case len(s.Peers) == 0, s.Transient() && len(s.Join) == 0:
		return nil
	case len(s.Join) > 0:
		return usage.Invalid(clusterJoin,
			"can not be used with CLUSTER_PEERS (--peers): a node founds a cluster or joins one")
	}
	for _, peer := range s.Peers {
		if peer.ID != s.NodeID {
			continue
		}
		if s.ClusterAddr != DefaultClusterAddr && s.ClusterAddr != peer.Address {
			return usage.Invalidf(clusterAddr,
				"is %s, but CLUSTER_PEERS says %s for %s; use --cluster-bind to listen elsewhere",
				s.ClusterAddr, peer.Address, peer.ID)
		}
		s.ClusterAddr = peer.Address
		return nil
	}
	return usage.Invalidf(clusterPeers, "does not name this node, %s (NODE_ID)", s.NodeID)
}

// Transient reports whether this node is a member of the cluster only while it runs. That is the case in an
// elastic cluster for every node that Peers does not list. Such a node joins through the listed nodes.
func (s *Settings) Transient() bool {
	return s.Elastic && !slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.ID == s.NodeID })
}

// Clustered reports whether the node founds or joins a cluster with other nodes.
func (s *Settings) Clustered() bool { return len(s.Peers) > 0 || len(s.Join) > 0 }

func (s *Settings) checkJoin() error {
	if len(s.Join) == 0 && s.NonVoter && !s.Transient() {
		return usage.Invalid("CLUSTER_NON_VOTER (--non-voter)",
			"needs CLUSTER_JOIN (--join), or CLUSTER_ELASTIC on a node that CLUSTER_PEERS does not list")
	}
	return nil
}

func (s *Settings) checkPeerAddress() error {
	if s.ClusterAddr == "" {
		return usage.Invalid("--cluster-addr", "is empty")
	}
	host, port := s.ClusterAddr.Split()
	if IsUnspecified(host) {
		return usage.Invalidf(clusterAddr,
			"is %s, which no peer can dial; use --cluster-bind to listen there", s.ClusterAddr)
	}
	if s.DataDir == "" {
		// Skip the check for a collision with the API port. An in-memory node accepts no peers, and by
		// default picks any free port as its peer port.
		return nil
	}
	if s.ClusterBind != "" {
		host, port = s.ClusterBind.Split()
	}
	sameHost := host == string(s.Bind) || IsUnspecified(host) || IsUnspecified(string(s.Bind))
	if port == strconv.FormatInt(s.Port, 10) && sameHost {
		return usage.Invalidf(clusterAddr, "has the port of the API, %s", port)
	}
	return nil
}

// PeerTLS names the TLS settings of the peer port in error messages.
const PeerTLS = "CLUSTER_TLS_CERT, CLUSTER_TLS_KEY, CLUSTER_TLS_CA"

// checkPeerSafety requires TLS on the peer port, unless all peer addresses are loopback addresses or
// InsecurePeers is set.
func (s *Settings) checkPeerSafety() error {
	given := 0
	for _, file := range []Path{s.ClusterTLSCert, s.ClusterTLSKey, s.ClusterTLSCA} {
		if file != "" {
			given++
		}
	}
	switch {
	case given == 3 && s.InsecurePeers:
		return usage.Invalid("CLUSTER_INSECURE_PEERS (--insecure-peers)",
			"can not be used with "+PeerTLS+": choose either secured or insecure peers")
	case given == 3, given == 0 && s.InsecurePeers:
		return nil
	case given > 0:
		return usage.Invalid(PeerTLS, "must be set together; \"kissvdb certs\" makes them")
	}
	for _, given := range s.peerAddresses() {
		if host, _ := given.address.Split(); !IsLoopback(host) {
			return usage.Invalidf(given.setting,
				"%s is not a loopback address and peers are not secured; "+
					"make certificates with \"kissvdb certs\" and set %s, "+
					"or give --insecure-peers on a network you trust",
				given.address, PeerTLS)
		}
	}
	return nil
}

// These constants name the settings that hold peer addresses, as they appear in error messages.
const (
	clusterAddr  = "CLUSTER_ADDR (--cluster-addr)"
	clusterPeers = "CLUSTER_PEERS (--peers)"
	clusterJoin  = "CLUSTER_JOIN (--join)"
)

// peerAddress is the address of a node's peer port, together with the setting that it comes from.
type peerAddress struct {
	setting string // the name of the setting, for error messages
	address HostPort
}

// peerAddresses returns all configured peer addresses, starting with this node's own.
func (s *Settings) peerAddresses() []peerAddress {
	all := []peerAddress{{clusterAddr, s.ClusterAddr}}
	if s.ClusterBind != "" {
		all = append(all, peerAddress{"CLUSTER_BIND (--cluster-bind)", s.ClusterBind})
	}
	return append(all, s.otherNodes()...)
}

func (s *Settings) otherNodes() (others []peerAddress) {
	for _, peer := range s.Peers {
		if peer.ID != s.NodeID {
			others = append(others, peerAddress{clusterPeers, peer.Address})
		}
	}
	for _, address := range s.Join {
		others = append(others, peerAddress{clusterJoin, address})
	}
	return others
}

// CheckReachable returns an error if this node would advertise a loopback address to its peers although
// some of them run on other machines, from where that address is unreachable.
func (s *Settings) CheckReachable(ctx context.Context) error {
	host, port := s.ClusterAddr.Split()
	if !IsLoopback(host) {
		return nil
	}
	for _, other := range s.otherNodes() {
		if host, _ := other.address.Split(); isLocalHost(ctx, host) {
			continue
		}
		setting := clusterAddr
		if len(s.Peers) > 0 && !s.Transient() {
			setting = clusterPeers + ", entry " + string(s.NodeID)
		}
		name, err := os.Hostname()
		if err != nil {
			name = "db1.example"
		}
		return usage.Invalidf(setting, "is %s, where %s can not reach this node; "+
			"set the address or name that the other nodes know this machine by, such as %s",
			s.ClusterAddr, other.address, net.JoinHostPort(name, port))
	}
	return nil
}

// ResolveTimeout limits the lookup of a host name in the settings.
const ResolveTimeout = 3 * time.Second

// isLocalHost reports whether host is a name or address of this machine. It returns false if host cannot be
// resolved.
func isLocalHost(ctx context.Context, host string) bool {
	if IsLoopback(host) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, ResolveTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return false
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(found, func(address net.IPAddr) bool {
		return address.IP.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(address.IP)
		})
	})
}

// Warnings describes settings that work, but probably not as intended.
func (s *Settings) Warnings() (warnings []string) {
	warn := func(is bool, text string, args ...any) {
		if is {
			warnings = append(warnings, fmt.Sprintf(text, args...))
		}
	}
	warn(isQuoted(string(s.APIKey)),
		"the quotes around the API key are part of it; leave them out of RUSTKISS_API_KEY unless clients send them too")
	warn(s.WALSegmentMaxBytes < minSegment,
		"WAL_SEGMENT_MAX_BYTES is %d; the minimum of %d is used instead", s.WALSegmentMaxBytes, minSegment)
	warn(s.MaxJSONBytes > s.MaxBodyBytes,
		"MAX_JSON_BYTES is %d, but no request may be larger than MAX_BODY_BYTES, %d", s.MaxJSONBytes, s.MaxBodyBytes)
	warn(s.RequestTimeoutSecs < minRequestTimeout,
		"REQUEST_TIMEOUT_SECS is %d; below %d, writes fail while a lost leader is replaced",
		s.RequestTimeoutSecs, minRequestTimeout)
	warn(s.SignIn.ignored(), ignoredSignIn)
	warn(s.Public.ignored(), ignoredPublic)
	warn(s.Public.trustsAll(), allTrusted)
	return warnings
}

// minRequestTimeout is the lowest request timeout, in seconds, that causes no warning. The timeout should
// be long enough for a request to wait out a failover, and replacing an unreachable leader takes about two
// seconds.
const minRequestTimeout = 5

// Split returns the host and the port of a valid address.
func (a HostPort) Split() (host, port string) {
	host, port, err := net.SplitHostPort(string(a))
	if err != nil {
		return "", ""
	}
	return host, port
}

// IsLoopback reports whether host is "localhost" or a loopback IP address. It does not resolve other names,
// because security checks use the result and must not depend on DNS.
func IsLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.IsLoopback()
}

// IsUnspecified reports whether host is an IP address that stands for all addresses, such as 0.0.0.0.
func IsUnspecified(host string) bool {
	address, err := netip.ParseAddr(host)
	return err == nil && address.IsUnspecified()
}

// ShortKey returns the error text for a key that is too short to sign tokens.
func ShortKey(key Secret) string {
	return fmt.Sprintf("has %d bytes; a key that signs tokens needs %d, or it could be guessed from a token",
		len(key), access.MinKey)
}

// CheckProviders checks the settings of sign-in, visitors and gates for nodes that have this API key and serve SQL. It
// also returns the warnings about settings that those nodes ignore.
func CheckProviders(apiKey Secret, signIn SignIn, public Public, gates Gates) (warnings []string, err error) {
	if signIn.ignored() {
		warnings = append(warnings, ignoredSignIn)
	}
	if public.ignored() {
		warnings = append(warnings, ignoredPublic)
	}
	s := Settings{Endpoint: Endpoint{APIKey: apiKey}, SignIn: signIn, Public: public, Gates: gates, SQLiteEnabled: true}
	return warnings, cmp.Or(s.checkSignIn(), s.checkPublic(), s.checkGates())
}

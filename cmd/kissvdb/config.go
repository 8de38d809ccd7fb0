package main

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/keypair"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/otlp"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node"
)

// nodeConfig returns the configuration of the node. builders is the number of goroutines that may build
// vector graphs; zero selects the vector store's default.
func (c *serveCommand) nodeConfig(log *slog.Logger, builders int, files fileShares) node.Config {
	cfg := node.Config{
		ID:               string(c.NodeID),
		Dir:              string(c.DataDir),
		URLs:             c.advertised(),
		Version:          version,
		Keyed:            c.keyed(),
		PeerAddress:      string(c.ClusterAddr),
		PeerBind:         string(c.ClusterBind),
		NonVoter:         c.NonVoter,
		Priority:         int(c.Priority),
		RequestTimeout:   c.requestTimeout(),
		SnapshotInterval: time.Duration(c.SnapshotIntervalSecs) * time.Second,
		LogBytes:         uint64(c.RaftLogMaxBytes),
		ChecksumInterval: time.Duration(c.ChecksumSecs) * time.Second,
		Events:           c.eventConfig(),
		Vectors:          vector.Config{Workers: builders, OpenFiles: files.collections},
		SQL:              sqlite.Config{Path: string(c.SQLiteDBPath), Open: c.SQLiteEnabled, Readers: files.queries},
		MaxPeerConns:     files.peers,
		Backup:           c.continuousBackup(),
		Logger:           log,
	}
	for _, peer := range c.Peers {
		if c.transient() {
			cfg.Join = append(cfg.Join, string(peer.Address))
		} else {
			cfg.Peers = append(cfg.Peers, node.Peer{ID: string(peer.ID), Address: string(peer.Address)})
		}
		if c.Elastic {
			cfg.Permanent = append(cfg.Permanent, string(peer.ID))
		}
	}
	for _, address := range c.Join {
		cfg.Join = append(cfg.Join, string(address))
	}
	if c.DataDir == "" && c.ClusterAddr == defaultClusterAddr {
		// No other node can join an in-memory node, so its peer port does not matter. Using any free port
		// lets several in-memory nodes run on one machine.
		cfg.PeerAddress, cfg.PeerBind = "", "127.0.0.1:0"
	}
	return cfg
}

// continuousBackup returns the configuration of the continuous backup.
func (c *serveCommand) continuousBackup() node.ContinuousBackup {
	to := c.target(c.BackupTo)
	if to.Name != "" && !to.IsRepository() {
		// The trailing slash marks the target as a directory even if it does not exist yet.
		to.Name += "/"
	}
	return node.ContinuousBackup{
		To:       to,
		Interval: time.Duration(c.BackupIntervalSecs) * time.Second,
		KeepDays: int(c.BackupKeepDays),
	}
}

// minSegment is the minimum size of a segment of the event log, in bytes. A smaller setting would create a
// file for each event. For compatibility it is raised to this value rather than refused.
const minSegment = 1 << 10

// retentionSegments is the default number of segments of the event log.
const retentionSegments = 8

// eventConfig returns the configuration of the event log.
func (s *Storage) eventConfig() event.Config {
	return event.Config{
		SegmentBytes: max(s.WALSegmentMaxBytes, minSegment),
		Retention:    int(cmp.Or(s.WALRetentionSegments, retentionSegments)),
		Expendable:   s.WALRetentionSegments == 0,
		Ring:         int(s.LiveBroadcastCap),
		BufferSize:   int(s.EventBufferSize),
	}
}

// apiConfig returns the configuration of the API. The key pairs may be nil.
func (c *serveCommand) apiConfig(log *slog.Logger, pair, peerPair *keypair.Pair, files fileShares) api.Config {
	certificates := map[string]func() time.Time{}
	if pair != nil {
		certificates["api"] = pair.Expiry
	}
	if peerPair != nil {
		certificates["peers"] = peerPair.Expiry
	}
	return api.Config{
		Certificates:     certificates,
		MaxConns:         files.clients,
		SpareConns:       files.spare,
		APIKey:           string(c.APIKey),
		PreviousKey:      string(c.APIKeyPrevious),
		TokenKey:         string(c.TokenKey),
		TokenAudience:    c.TokenAudience,
		SignIn:           c.signInConfig(),
		Public:           c.publicConfig(),
		CORSOrigins:      c.CORSAllowedOrigins,
		RequestTimeout:   c.requestTimeout(),
		SlowRequest:      time.Duration(c.SlowRequestMS) * time.Millisecond,
		DisableDocs:      !c.DocstoreEnabled,
		EmbedURL:         string(c.EmbedURL),
		EmbedAPIKey:      string(c.EmbedAPIKey),
		MaxBodyBytes:     int(c.MaxBodyBytes),
		MaxJSONBytes:     int(c.MaxJSONBytes),
		MaxKeyLen:        int(c.MaxKeyLen),
		MaxCollectionLen: int(c.MaxCollectionLen),
		MaxIDLen:         int(c.MaxIDLen),
		MaxVectorDim:     int(c.MaxVectorDim),
		MaxK:             int(c.MaxK),
		MaxStateBatch:    int(c.MaxStateBatch),
		MaxVectorBatch:   int(c.MaxVectorBatch),
		MaxDocFind:       int(c.MaxDocFind),
		Version:          version,
		Logger:           log,
	}
}

// keyed reports whether the API requires a key or a token.
func (s *Settings) keyed() bool { return s.APIKey != "" || s.TokenKey != "" }

func (c *serveCommand) requestTimeout() time.Duration {
	return time.Duration(c.RequestTimeoutSecs) * time.Second
}

func (c *serveCommand) otlpConfig() otlp.Config {
	headers := map[string]string{}
	for name, value := range c.OTLPHeaders {
		headers[name] = string(value)
	}
	return otlp.Config{URL: string(c.OTLPEndpoint), Headers: headers, NodeID: string(c.NodeID), Version: version}
}

package server

import (
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/keypair"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/otlp"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node"
)

// nodeConfig returns the configuration of the node.
func (s *Server) nodeConfig(log *slog.Logger, files fileShares) node.Config {
	cfg := node.Config{
		ID:               string(s.NodeID),
		Dir:              string(s.DataDir),
		URLs:             s.Advertised(),
		Version:          s.Version,
		Keyed:            s.Keyed(),
		PeerAddress:      string(s.ClusterAddr),
		PeerBind:         string(s.ClusterBind),
		NonVoter:         s.NonVoter,
		Priority:         int(s.Priority),
		RequestTimeout:   s.requestTimeout(),
		SnapshotInterval: time.Duration(s.SnapshotIntervalSecs) * time.Second,
		LogBytes:         uint64(s.RaftLogMaxBytes),
		ChecksumInterval: time.Duration(s.ChecksumSecs) * time.Second,
		Events:           s.EventConfig(),
		Vectors:          vector.Config{Workers: s.Builders, OpenFiles: files.collections},
		SQL:              sqlite.Config{Path: string(s.SQLiteDBPath), Open: s.SQLiteEnabled, Readers: files.queries},
		MaxPeerConns:     files.peers,
		Backup:           s.continuousBackup(),
		Logger:           log,
	}
	for _, peer := range s.Peers {
		if s.Transient() {
			cfg.Join = append(cfg.Join, string(peer.Address))
		} else {
			cfg.Peers = append(cfg.Peers, node.Peer{ID: string(peer.ID), Address: string(peer.Address)})
		}
		if s.Elastic {
			cfg.Permanent = append(cfg.Permanent, string(peer.ID))
		}
	}
	for _, address := range s.Join {
		cfg.Join = append(cfg.Join, string(address))
	}
	if s.DataDir == "" && s.ClusterAddr == settings.DefaultClusterAddr {
		// No other node can join an in-memory node, so its peer port does not matter. Using any free port
		// lets several in-memory nodes run on one machine.
		cfg.PeerAddress, cfg.PeerBind = "", "127.0.0.1:0"
	}
	return cfg
}

// continuousBackup returns the configuration of the continuous backup.
func (s *Server) continuousBackup() node.ContinuousBackup {
	to := s.Archive(s.BackupTo)
	if to.Name != "" && !to.IsRepository() {
		// The trailing slash marks the target as a directory even if it does not exist yet.
		to.Name += "/"
	}
	return node.ContinuousBackup{
		To:       to,
		Interval: time.Duration(s.BackupIntervalSecs) * time.Second,
		KeepDays: int(s.BackupKeepDays),
	}
}

// apiConfig returns the configuration of the API. The key pairs may be nil.
func (s *Server) apiConfig(log *slog.Logger, pair, peerPair *keypair.Pair, files fileShares) api.Config {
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
		APIKey:           string(s.APIKey),
		PreviousKey:      string(s.APIKeyPrevious),
		TokenKey:         string(s.TokenKey),
		TokenAudience:    s.TokenAudience,
		SignIn:           s.SignInConfig(),
		Public:           s.PublicConfig(),
		GatedCollections: s.Collections(),
		PublicQuestions:  s.Questions(),
		CORSOrigins:      s.CORSAllowedOrigins,
		RequestTimeout:   s.requestTimeout(),
		SlowRequest:      time.Duration(s.SlowRequestMS) * time.Millisecond,
		DisableDocs:      !s.DocstoreEnabled,
		EmbedURL:         string(s.EmbedURL),
		EmbedAPIKey:      string(s.EmbedAPIKey),
		MaxBodyBytes:     int(s.MaxBodyBytes),
		MaxJSONBytes:     int(s.MaxJSONBytes),
		MaxKeyLen:        int(s.MaxKeyLen),
		MaxCollectionLen: int(s.MaxCollectionLen),
		MaxIDLen:         int(s.MaxIDLen),
		MaxVectorDim:     int(s.MaxVectorDim),
		MaxK:             int(s.MaxK),
		MaxStateBatch:    int(s.MaxStateBatch),
		MaxVectorBatch:   int(s.MaxVectorBatch),
		MaxDocFind:       int(s.MaxDocFind),
		Version:          s.Version,
		Logger:           log,
	}
}

func (s *Server) requestTimeout() time.Duration {
	return time.Duration(s.RequestTimeoutSecs) * time.Second
}

func (s *Server) otlpConfig() otlp.Config {
	headers := map[string]string{}
	for name, value := range s.OTLPHeaders {
		headers[name] = string(value)
	}
	return otlp.Config{URL: string(s.OTLPEndpoint), Headers: headers, NodeID: string(s.NodeID), Version: s.Version}
}

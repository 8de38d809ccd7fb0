// Package settings declares the settings of a node, and parses and checks the values of flags and environment
// variables. It starts nothing.
//
//	settings.go           all settings, with their variables, defaults and help
//	decode.go             how kong gets a value from a flag or from the environment
//	value.go              the types of settings, and their parsers
//	commandvalue.go       the types that only commands take
//	backuptarget.go       the location of backups
//	check.go              combinations that are refused, or that cause a warning
//	signin.go, public.go  sign-in with an OpenID provider; visitors without a credential
//	derived.go            values that follow from other settings
//	log.go                the log's format
package settings

// Settings are the settings of a node. The tags of each field give its environment variable, default, range
// and help text; the flag is the name of the field in kebab case. A flag overrides the variable. An empty
// variable counts as unset. The table in docs/SETTINGS.md is generated from this struct.
type Settings struct {
	Endpoint
	APIKeyPrevious     Secret         `env:"RUSTKISS_API_KEY_PREVIOUS,API_KEY_PREVIOUS,KISSVDB_API_KEY_PREVIOUS" placeholder:"KEY" group:"HTTP API:" help:"Previous key, which is still accepted while keys are rotated."`
	TokenKey           Secret         `env:"TOKEN_KEY" placeholder:"KEY" group:"HTTP API:" help:"Key of at least 32 bytes that signs access tokens. If unset, the API key signs them."`
	TokenAudience      string         `env:"TOKEN_AUDIENCE" placeholder:"NAME" group:"HTTP API:" help:"Name of this cluster in access tokens. A token that has the claim aud must list it."`
	AdvertiseURL       AdvertisedURLs `env:"ADVERTISE_URL" placeholder:"http://BIND:PORT" group:"HTTP API:" help:"How clients reach this node. Separate several URLs with commas, if some clients are in another network."`
	CORSAllowedOrigins Origins        `env:"CORS_ALLOWED_ORIGINS" placeholder:"ORIGIN,..." group:"HTTP API:" help:"Origins whose pages may call the API. Unset or * allows all."`
	DrainSecs          int64          `env:"DRAIN_SECS" default:"0" min:"0" max:"3600" group:"HTTP API:" help:"How long a node continues to serve after SIGTERM, while /readyz already fails, so that a load balancer can notice."`
	RequestTimeoutSecs int64          `env:"REQUEST_TIMEOUT_SECS" default:"30" max:"86400" group:"HTTP API:" help:"Time limit for a request. Streams are not affected."`

	SignIn
	Public
	Gates

	Storage
	RaftLogMaxBytes int64 `env:"RAFT_LOG_MAX_BYTES" placeholder:"BYTES" min:"16777216" max:"274877906944" group:"Storage:" help:"Size limit of the Raft log. If unset, an eighth of the disk, between 16 MiB and 4 GiB."`
	DocstoreEnabled bool  `env:"DOCSTORE_ENABLED" default:"on" group:"Storage:" help:"Enable the routes for documents, which locks and queues need too. They are on unless the value is 0, false or off."`
	SQLiteEnabled   bool  `name:"sqlite-enabled" env:"SQLITE_ENABLED" group:"Storage:" help:"Enable the SQL routes. The variable accepts 1, true or on."`
	SQLiteDBPath    Path  `name:"sqlite-db-path" env:"SQLITE_DB_PATH" placeholder:"DATA_DIR/sqlite/rustkiss.db" group:"Storage:" help:"File of the SQL database."`

	Embedding

	MaxBodyBytes     int64 `env:"MAX_BODY_BYTES" default:"16777216" min:"11" max:"1073741824" group:"Limits:" help:"Largest request body, in bytes."`
	MaxJSONBytes     int64 `env:"MAX_JSON_BYTES" default:"1048576" max:"1073741824" group:"Limits:" help:"Largest value, document, metadata or filter, in bytes of compact JSON."`
	MaxKeyLen        int64 `env:"MAX_KEY_LEN" default:"512" max:"65535" group:"Limits:" help:"Longest key, in bytes."`
	MaxCollectionLen int64 `env:"MAX_COLLECTION_LEN" default:"64" max:"200" group:"Limits:" help:"Longest collection name, in bytes."`
	MaxIDLen         int64 `env:"MAX_ID_LEN" default:"128" max:"65535" group:"Limits:" help:"Longest id, in bytes."`
	MaxVectorDim     int64 `env:"MAX_VECTOR_DIM" default:"4096" max:"65536" group:"Limits:" help:"Largest dimension of a vector."`
	MaxK             int64 `env:"MAX_K" default:"256" max:"1048576" group:"Limits:" help:"Maximum hits per search."`
	MaxStateBatch    int64 `env:"MAX_STATE_BATCH" default:"256" max:"65536" group:"Limits:" help:"Maximum operations in a batch of keys."`
	MaxVectorBatch   int64 `env:"MAX_VECTOR_BATCH" default:"256" max:"65536" group:"Limits:" help:"Maximum vectors in a batch."`
	MaxDocFind       int64 `env:"MAX_DOC_FIND" default:"100" max:"65536" group:"Limits:" help:"Maximum documents in a page of search results."`

	NodeID         NodeID   `env:"NODE_ID" default:"n1" group:"Cluster:" help:"Name of this node. It must never change."`
	ClusterAddr    HostPort `env:"CLUSTER_ADDR" default:"127.0.0.1:9918" group:"Cluster:" help:"Peer address, at which the other nodes reach this one. With CLUSTER_PEERS, the default is this node's entry there."`
	ClusterBind    HostPort `env:"CLUSTER_BIND" placeholder:"HOST:PORT" group:"Cluster:" help:"Address to listen on for other nodes, if it differs from the peer address."`
	Peers          Peers    `env:"CLUSTER_PEERS" placeholder:"ID=HOST:PORT,..." group:"Cluster:" help:"The nodes that form the cluster, including this one. Use the same list on each."`
	Join           Members  `env:"CLUSTER_JOIN" placeholder:"HOST:PORT,..." group:"Cluster:" help:"Peer addresses of a running cluster that this node should join."`
	NonVoter       bool     `env:"CLUSTER_NON_VOTER" group:"Cluster:" help:"Join as a read replica without a vote. The variable accepts 1, true or on."`
	Priority       Integer  `env:"CLUSTER_PRIORITY" default:"0" group:"Cluster:" help:"The leadership moves to a healthy voter with a higher priority. Any integer."`
	Elastic        bool     `env:"CLUSTER_ELASTIC" group:"Cluster:" help:"Nodes that CLUSTER_PEERS does not list are members while they run: they join when they start, and are removed when they stop. Use the same on each."`
	ChecksumSecs   int64    `name:"checksum-interval-secs" env:"CHECKSUM_INTERVAL_SECS" default:"600" max:"31536000" group:"Cluster:" help:"How often the nodes compare their data and verify their files. A node with damaged data copies it from the others."`
	InsecurePeers  bool     `env:"CLUSTER_INSECURE_PEERS" group:"Cluster:" help:"Allow nodes on other machines without certificates. Their traffic is neither encrypted nor authenticated: use this only in a trusted network."`
	ClusterTLSCert Path     `env:"CLUSTER_TLS_CERT" placeholder:"FILE" group:"Cluster:" help:"Certificate of this node for the other nodes, in PEM format. See kissvdb certs."`
	ClusterTLSKey  Path     `env:"CLUSTER_TLS_KEY" placeholder:"FILE" group:"Cluster:" help:"Private key of that certificate, in PEM format."`
	ClusterTLSCA   Path     `name:"cluster-tls-ca" env:"CLUSTER_TLS_CA" placeholder:"FILE" group:"Cluster:" help:"Certificate authorities that sign the certificates of all nodes, in PEM format."`

	BackupTo           BackupTarget `env:"BACKUP_TO" placeholder:"TARGET" group:"Backup:" help:"Where the cluster keeps a continuous backup: s3://BUCKET/PREFIX, or a directory that all nodes share. Use the same on each."`
	BackupIntervalSecs int64        `env:"BACKUP_INTERVAL_SECS" default:"3600" max:"31536000" group:"Backup:" help:"Time between full backups. The changes between them are saved within seconds."`
	BackupKeepDays     int64        `env:"BACKUP_KEEP_DAYS" default:"30" min:"0" max:"36500" group:"Backup:" help:"How many days of the continuous backup to keep; 0 keeps everything."`
	Backups

	Logs          LogLevel  `env:"LOGS,RUST_LOG" default:"info" group:"Logs:" help:"Lowest level to log: info, warning, error or critical. Other values of RUST_LOG are ignored."`
	LogFormat     LogFormat `env:"LOG_FORMAT" default:"text" group:"Logs:" help:"Format of the log: text or json."`
	SlowRequestMS int64     `name:"slow-request-ms" env:"SLOW_REQUEST_MS" default:"1000" min:"0" max:"86400000" group:"Logs:" help:"Log requests that take longer than this many milliseconds; 0 logs none."`

	OTLPEndpoint CollectorURL `name:"otlp-endpoint" env:"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT,OTEL_EXPORTER_OTLP_ENDPOINT" placeholder:"URL" group:"Traces:" help:"OpenTelemetry collector that receives traces of requests, such as http://localhost:4318. The protocol is OTLP over HTTP. The path /v1/traces is added, except to OTEL_EXPORTER_OTLP_TRACES_ENDPOINT."`
	OTLPHeaders  Headers      `name:"otlp-headers" env:"OTEL_EXPORTER_OTLP_TRACES_HEADERS,OTEL_EXPORTER_OTLP_HEADERS" placeholder:"NAME=VALUE,..." group:"Traces:" help:"Headers for the collector, such as its key."`
}

// SignIn is the part of Settings that configures sign-in with an OpenID provider.
type SignIn struct {
	OIDCSQLSet   string `name:"oidc-sql-set" env:"OIDC_SQL_SET" placeholder:"NAME" group:"Sign-in:" help:"Statement set that the users of an OpenID provider may call. Turns sign-in on, and needs the issuer, the audience, an API key and SQL."`
	OIDCIssuer   string `name:"oidc-issuer" env:"OIDC_ISSUER" placeholder:"URL" group:"Sign-in:" help:"Issuer of the provider, exactly as in the claim iss of its tokens."`
	OIDCAudience string `name:"oidc-audience" env:"OIDC_AUDIENCE" placeholder:"NAME" group:"Sign-in:" help:"Value that the claim aud must equal or contain. For ID tokens, this is the client id."`
	OIDCKeysURL  string `name:"oidc-jwks-url" env:"OIDC_JWKS_URL" placeholder:"URL" group:"Sign-in:" help:"Address of the provider's keys. If unset, the issuer's discovery document names it."`
	OIDCRate     string `name:"oidc-rate" env:"OIDC_RATE" placeholder:"JSON" group:"Sign-in:" help:"Limits of each user on each node, in the form of the claim rate. If unset, 50 requests and 1000000 bytes per second, and 20 streams."`
}

// Public is the part of Settings that lets visitors call queries without a credential.
type Public struct {
	PublicSQLSet   string `name:"public-sql-set" env:"PUBLIC_SQL_SET" placeholder:"NAME" group:"Visitors:" help:"Statement set whose queries anybody may call and follow without a credential. Needs an API key and SQL."`
	PublicRate     string `env:"PUBLIC_RATE" placeholder:"JSON" group:"Visitors:" help:"Limits of each visitor's address on each node, in the form of the claim rate. If unset, 20 requests and 1000000 bytes per second, and 20 streams."`
	TrustedProxies string `env:"TRUSTED_PROXIES" placeholder:"NETWORK,..." group:"Visitors:" help:"Addresses or networks of the proxies whose header X-Forwarded-For names a visitor's address, such as 10.0.0.0/8."`
}

// Gates is the part of Settings that lets an SQL query authorize reads of documents.
type Gates struct {
	GatedCollections string `env:"GATED_COLLECTIONS" placeholder:"NAME,..." group:"Gates:" help:"Collections of documents that visitors and the bearers of a set may read and search, as far as the set's query may_read allows. Needs an API key and SQL."`
	PublicQuestions  string `env:"PUBLIC_QUESTIONS" placeholder:"RATE" group:"Gates:" help:"Questions per second that each node has embedded for all visitors together, and for each signed-in user. Further questions are answered by words alone. If unset, 1."`
}

// Embedding is the part of Settings that names the provider of embeddings.
type Embedding struct {
	EmbedURL    ProviderURL `env:"EMBED_URL" placeholder:"URL" group:"Embedding:" help:"Base of an API like OpenAI's that turns texts into vectors, such as http://localhost:11434/v1. The path /embeddings is added."`
	EmbedAPIKey Secret      `env:"EMBED_API_KEY" placeholder:"KEY" group:"Embedding:" help:"Key for that API."`
}

// Storage is the part of Settings that commands need to open the data of a node.
type Storage struct {
	DataDir              Path  `env:"DATA_DIR" placeholder:"DIR" group:"Storage:" help:"Directory for the data. Unset keeps everything in memory, which only a single node can do."`
	SnapshotIntervalSecs int64 `env:"SNAPSHOT_INTERVAL_SECS" default:"0" min:"0" max:"31536000" group:"Storage:" help:"How often to take a snapshot if there are at least 8192 new log entries. With 0, snapshots depend only on the amount written."`
	EventBufferSize      int64 `env:"EVENT_BUFFER_SIZE" default:"10000" max:"100000000" group:"Storage:" help:"Events kept for the stream if there is no data directory."`
	LiveBroadcastCap     int64 `name:"live-broadcast-capacity" env:"LIVE_BROADCAST_CAPACITY" default:"4096" max:"100000000" group:"Storage:" help:"Newest events kept in memory if there is a data directory. Older ones are read from disk."`
	WALSegmentMaxBytes   int64 `env:"WAL_SEGMENT_MAX_BYTES" default:"67108864" max:"1099511627776" group:"Storage:" help:"Size at which a new segment of the event log starts, in bytes."`
	WALRetentionSegments int64 `env:"WAL_RETENTION_SEGMENTS" placeholder:"8" max:"1000000" group:"Storage:" help:"Segments of the event log to keep. Streams can resume within them. If unset, up to 8 segments within an eighth of the disk, and fewer if it is almost full."`
}

// Endpoint is the part of Settings that commands need to connect to a node.
type Endpoint struct {
	Port       int64  `env:"PORT_RUST_KISS_VDB,PORT" default:"9917" max:"65535" group:"HTTP API:" help:"Port of the API."`
	Bind       Host   `env:"BIND_ADDR" default:"127.0.0.1" group:"HTTP API:" help:"Address or host name on which the API listens."`
	UnsafeBind bool   `xor:"bind" group:"HTTP API:" help:"Listen on all addresses, like --bind 0.0.0.0."`
	APIKey     Secret `env:"RUSTKISS_API_KEY,API_KEY,KISSVDB_API_KEY" placeholder:"KEY" group:"HTTP API:" help:"Key that every request must present. Unset leaves the API open."`
	TLSCert    Path   `env:"TLS_CERT" placeholder:"FILE" group:"HTTP API:" help:"Certificate of the API, in PEM format. Enables HTTPS."`
	TLSKey     Path   `env:"TLS_KEY" placeholder:"FILE" group:"HTTP API:" help:"Private key of that certificate, in PEM format."`
}

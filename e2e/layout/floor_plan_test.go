package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// floorPlan lists every package, and the packages of this module that its
// non-test files may import. Imports run one way; above all, replication and
// fsm never import each other.
var floorPlan = map[string][]string{
	"api": {
		"api/access", "api/budget", "api/coding", "api/hrana", "api/httpd", "api/metrics", "api/openid", "api/wire", "fsm", "fsm/doc",
		"fsm/event", "fsm/filter", "fsm/plan", "fsm/record", "fsm/search", "fsm/sqlite/syntax", "fsm/state", "fsm/vector",
		"internal/fault", "internal/quickjson", "internal/resources", "internal/task", "node", "node/archive", "node/backup",
		"node/cluster", "node/embedding", "node/livequery",
	},
	"api/access": {
		"api/openid", "api/wire", "fsm/doc", "fsm/filter", "fsm/record", "fsm/sqlite/syntax", "fsm/state", "internal/fault",
		"internal/nocopy", "internal/resources",
	},
	"api/budget":            {"internal/admission", "internal/fault", "internal/resources", "internal/task"},
	"api/client":            {"internal/quickjson"},
	"api/client/clienttest": {"api", "api/client", "fsm/event", "internal/ports", "node"},
	"api/client/sqldriver":  {"api/client", "internal/quickjson", "internal/sqltext"},
	"api/coding":            {"api/wire", "internal/fault"},
	"api/hrana": {
		"api/wire", "fsm/record", "fsm/sqlite", "fsm/sqlite/syntax", "internal/fault", "internal/sqlchange",
		"internal/sqltext", "node",
	},
	"api/httpd":             {"internal/fault", "internal/resources", "internal/task"},
	"api/metrics":           {"api/openid", "fsm/vector", "node", "node/embedding"},
	"api/openid":            {"internal/fault", "internal/task"},
	"api/openid/openidtest": {},
	"api/wire":              {"fsm/filter", "fsm/record", "internal/fault"},

	"cmd/kissvdb":           {"cmd/kissvdb/commands"},
	"cmd/kissvdb/authority": {},
	"cmd/kissvdb/bench":     {"cmd/kissvdb/results", "internal/task"},
	"cmd/kissvdb/child":     {},
	"cmd/kissvdb/commands": {
		"api/access", "api/client", "cmd/kissvdb/authority", "cmd/kissvdb/bench", "cmd/kissvdb/child", "cmd/kissvdb/deploy",
		"cmd/kissvdb/devsignin",
		"cmd/kissvdb/mcp", "cmd/kissvdb/results", "cmd/kissvdb/server", "cmd/kissvdb/settings", "cmd/kissvdb/transfer",
		"cmd/kissvdb/transfer/bulk", "cmd/kissvdb/transfer/folder", "cmd/kissvdb/transfer/formats",
		"cmd/kissvdb/transfer/partial", "cmd/kissvdb/tuning", "cmd/kissvdb/usage", "fsm/event", "fsm/filter", "fsm/record",
		"fsm/search", "fsm/sqlite/syntax", "internal/durable", "internal/permission", "internal/sqltext", "internal/task",
		"node/archive", "node/backup", "node/offline",
	},
	"cmd/kissvdb/deploy": {
		"api/access", "api/client", "api/wire", "cmd/kissvdb/deploy/rowtype", "cmd/kissvdb/results", "fsm/record",
		"fsm/sqlite/syntax", "internal/durable", "internal/fault", "internal/sqlchange", "internal/sqltext",
	},
	"cmd/kissvdb/deploy/rowtype": {"fsm/sqlite/syntax"},
	"cmd/kissvdb/devsignin":      {"cmd/kissvdb/settings"},
	"cmd/kissvdb/keypair":        {"cmd/kissvdb/authority", "node"},
	"cmd/kissvdb/mcp":            {"api/access", "api/client"},
	"cmd/kissvdb/otlp":           {"internal/task"},
	"cmd/kissvdb/results":        {},
	"cmd/kissvdb/server": {
		"api", "cmd/kissvdb/keypair", "cmd/kissvdb/otlp", "cmd/kissvdb/settings", "cmd/kissvdb/systemd",
		"cmd/kissvdb/usage", "fsm/sqlite", "fsm/vector", "internal/space", "internal/task", "node",
	},
	"cmd/kissvdb/settings": {
		"api", "api/access", "api/openid", "cmd/kissvdb/results", "cmd/kissvdb/usage", "fsm/event", "fsm/record",
		"internal/permission", "node/archive",
	},
	"cmd/kissvdb/systemd": {"node"},
	"cmd/kissvdb/transfer": {
		"api/client", "cmd/kissvdb/transfer/bulk", "cmd/kissvdb/transfer/formats", "cmd/kissvdb/transfer/partial",
		"cmd/kissvdb/transfer/row", "cmd/kissvdb/transfer/sqldb", "cmd/kissvdb/transfer/sqldump", "cmd/kissvdb/usage",
	},
	"cmd/kissvdb/transfer/bulk": {
		"api/access", "api/client", "cmd/kissvdb/results", "cmd/kissvdb/transfer/row", "cmd/kissvdb/transfer/sqldb",
		"cmd/kissvdb/usage", "internal/sqltext",
	},
	"cmd/kissvdb/transfer/folder": {
		"api/client", "cmd/kissvdb/results", "cmd/kissvdb/transfer/bulk", "cmd/kissvdb/transfer/formats",
		"cmd/kissvdb/usage",
	},
	"cmd/kissvdb/transfer/formats": {
		"cmd/kissvdb/results", "cmd/kissvdb/transfer/row", "cmd/kissvdb/usage", "fsm/sqlite/syntax",
	},
	"cmd/kissvdb/transfer/partial": {
		"api/access", "api/client", "cmd/kissvdb/results", "cmd/kissvdb/transfer/bulk", "cmd/kissvdb/transfer/row",
		"cmd/kissvdb/transfer/sqldb", "cmd/kissvdb/usage", "fsm/sqlite/syntax", "node/offline",
	},
	"cmd/kissvdb/transfer/row": {"api/client", "fsm/sqlite/syntax"},
	"cmd/kissvdb/transfer/sqldb": {
		"api/client", "cmd/kissvdb/transfer/row", "fsm/sqlite", "fsm/sqlite/syntax", "internal/sqlchange",
		"internal/sqltext",
	},
	"cmd/kissvdb/transfer/sqldump": {
		"api/client", "cmd/kissvdb/transfer/bulk", "cmd/kissvdb/transfer/formats", "cmd/kissvdb/transfer/row",
		"cmd/kissvdb/transfer/sqldb", "cmd/kissvdb/usage", "fsm/sqlite/syntax", "internal/sqlchange", "internal/sqltext",
	},
	"cmd/kissvdb/tuning": {"fsm/vector/memory", "internal/resources", "node/host"},
	"cmd/kissvdb/usage":  {},

	"docs/examples/counter": {"api/client"},

	"e2e/application":      {},
	"e2e/benchmarks":       {},
	"e2e/benchmarks/speed": {},
	"e2e/chaos": {
		"api", "api/access", "api/client", "cmd/kissvdb/authority", "e2e/check", "e2e/harness", "e2e/harness/disk",
		"e2e/harness/simnet", "fsm", "fsm/event", "internal/ports", "internal/space", "internal/task",
		"internal/testenv", "node", "node/archive", "node/embedding/embeddingtest", "node/integrity", "node/offline",
		"replication", "replication/consensus", "replication/failpoint", "replication/identity", "replication/peer",
		"replication/replay",
	},
	"e2e/calltypes":      {},
	"e2e/check":          {"node/embedding/embeddingtest"},
	"e2e/clients":        {},
	"e2e/cluster":        {},
	"e2e/compose":        {"api/client"},
	"e2e/compose/tamper": {},
	"e2e/console":        {},
	"e2e/crash":          {},
	"e2e/crowd":          {"e2e/harness/backlog"},
	"e2e/harness": {
		"api", "api/client/clienttest", "e2e/harness/wan", "internal/ports", "internal/task", "internal/testenv", "node",
		"node/embedding/embeddingtest", "replication/consensus",
	},
	"e2e/harness/backlog":  {},
	"e2e/harness/browser":  {"api/client/clienttest", "e2e/harness"},
	"e2e/harness/corpus":   {},
	"e2e/harness/disk":     {},
	"e2e/harness/postgres": {},
	"e2e/harness/release":  {"e2e/harness"},
	"e2e/harness/sets":     {"api/access", "api/client/clienttest", "e2e/harness"},
	"e2e/harness/simnet":   {},
	"e2e/harness/wan":      {},
	"e2e/large":            {"api/client", "e2e/harness", "fsm/vector/kernel", "internal/durable", "internal/task"},
	"e2e/layout":           {},
	"e2e/limits":           {},
	"e2e/live":             {},
	"e2e/manual":           {},
	"e2e/mutation":         {"internal/testenv"},
	"e2e/report":           {},
	"e2e/requests": {
		"api", "api/access", "e2e/requests/grammar", "fsm", "fsm/event", "fsm/sqlite", "internal/testenv", "node",
		"node/embedding/embeddingtest", "replication",
	},
	"e2e/requests/grammar":      {"api/access"},
	"e2e/sqldriver":             {},
	"e2e/sqlite":                {},
	"e2e/thirdparty":            {"e2e/harness"},
	"e2e/thirdparty/django":     {},
	"e2e/thirdparty/langchain":  {},
	"e2e/thirdparty/mcp":        {},
	"e2e/thirdparty/migrations": {},
	"e2e/thirdparty/models":     {},
	"e2e/thirdparty/orms":       {},
	"e2e/thirdparty/packages":   {},
	"e2e/thirdparty/programs":   {},
	"e2e/thirdparty/react":      {},
	"e2e/thirdparty/recipes":    {},
	"e2e/thirdparty/tutorial":   {},
	"e2e/thirdparty/workerd":    {},
	"e2e/upgrade":               {},
	"e2e/web":                   {},

	"fsm": {
		"fsm/cache", "fsm/doc", "fsm/event", "fsm/filter", "fsm/idempotency", "fsm/plan", "fsm/record", "fsm/spill",
		"fsm/sqlite", "fsm/sqlite/dbfile", "fsm/sqltx", "fsm/state", "fsm/vector", "fsm/vector/memory", "internal/durable",
		"internal/fault", "internal/rawzstd", "internal/space", "internal/task", "internal/watermark",
	},
	"fsm/cache": {"internal/resources"},
	"fsm/doc": {
		"fsm/cache", "fsm/filter", "fsm/record", "fsm/search", "fsm/state", "fsm/text", "fsm/tree", "internal/alloc",
		"internal/fault",
	},
	"fsm/event":       {"fsm/filter", "fsm/record", "internal/durable", "internal/fault", "internal/task"},
	"fsm/filter":      {"fsm/cache", "fsm/record", "fsm/text", "internal/chars", "internal/fault"},
	"fsm/idempotency": {"fsm/record", "fsm/tree", "internal/fault"},
	"fsm/plan": {
		"fsm/event", "fsm/filter", "fsm/record", "fsm/state", "fsm/vector", "internal/fault",
	},
	"fsm/record": {"internal/chars", "internal/fault"},
	"fsm/search": {"fsm/cache", "fsm/filter", "fsm/text", "internal/chars", "internal/fault"},
	"fsm/spill":  {"fsm/tree"},
	"fsm/sqlite": {
		"fsm/record", "fsm/sqlite/dbfile", "fsm/sqlite/engine", "fsm/sqlite/readergap", "fsm/sqlite/sqlmath", "fsm/sqlite/syntax",
		"fsm/sqlite/watch", "fsm/sqlite/watchdog", "internal/chars", "internal/durable", "internal/fault", "internal/resources", "internal/space",
		"internal/task",
	},
	"fsm/sqlite/dbfile":    {"fsm/record", "internal/durable", "internal/fault", "internal/space"},
	"fsm/sqlite/engine":    {"fsm/record", "fsm/sqlite/dbfile", "fsm/sqlite/sqlmath", "fsm/sqlite/syntax"},
	"fsm/sqlite/readergap": {},
	"fsm/sqlite/sqlmath":   {},
	"fsm/sqlite/syntax":    {"fsm/record", "internal/fault", "internal/nocopy", "internal/sqltext"},
	"fsm/sqlite/watch":     {"fsm/record", "fsm/sqlite/syntax"},
	"fsm/sqlite/watchdog":  {},
	"fsm/sqltx":            {"fsm/record", "fsm/sqlite", "fsm/sqlite/readergap", "internal/fault", "internal/task"},
	"fsm/state":            {"fsm/cache", "fsm/filter", "fsm/record", "fsm/spill", "fsm/tree", "internal/alloc", "internal/fault"},
	"fsm/text":             {"fsm/cache", "internal/chars"},
	"fsm/tree":             {},
	"fsm/vector": {
		"fsm/cache", "fsm/filter", "fsm/record", "fsm/search", "fsm/tree", "fsm/vector/hnsw", "fsm/vector/kernel",
		"fsm/vector/memory", "fsm/vector/sq8", "internal/alloc", "internal/durable", "internal/fault",
		"internal/resources", "internal/space", "internal/task",
	},
	"fsm/vector/hnsw":       {"fsm/vector/kernel", "fsm/vector/memory", "fsm/vector/sq8"},
	"fsm/vector/kernel":     {},
	"fsm/vector/kernel/gen": {},
	"fsm/vector/memory":     {"internal/resources"},
	"fsm/vector/sq8":        {"fsm/vector/kernel"},

	"internal/admission":  {"internal/fault", "internal/resources"},
	"internal/alloc":      {},
	"internal/chars":      {},
	"internal/durable":    {},
	"internal/fault":      {},
	"internal/nocopy":     {},
	"internal/permission": {},
	"internal/ports":      {},
	"internal/quickjson":  {},
	"internal/rawzstd":    {},
	"internal/resources":  {},
	"internal/space":      {"internal/fault", "internal/task"},
	"internal/sqlchange":  {"fsm/sqlite/syntax"},
	"internal/sqltext":    {},
	"internal/task":       {},
	"internal/testenv":    {"fsm/vector/memory"},
	"internal/watermark":  {},

	"node": {
		"fsm", "fsm/doc", "fsm/event", "fsm/filter", "fsm/idempotency", "fsm/plan", "fsm/record", "fsm/search",
		"fsm/sqlite", "fsm/sqlite/syntax", "fsm/sqltx", "fsm/state", "fsm/vector", "internal/admission",
		"internal/durable", "internal/fault", "internal/resources", "internal/space", "internal/task", "node/backup",
		"node/cluster", "node/host", "node/integrity", "node/livequery", "node/reserve", "replication",
		"replication/failpoint", "replication/write",
	},
	"node/archive": {"internal/durable", "internal/rawzstd", "internal/task"},
	"node/backup": {
		"fsm", "fsm/record", "internal/fault", "internal/permission", "internal/task", "node/archive", "node/host",
		"replication", "replication/logpart",
	},
	"node/cluster": {
		"fsm", "internal/durable", "internal/fault", "internal/space", "internal/task", "node/backup", "replication",
		"replication/election",
	},
	"node/embedding": {
		"fsm", "fsm/doc", "fsm/event", "fsm/filter", "fsm/record", "fsm/search", "fsm/state", "fsm/vector",
		"internal/fault", "internal/task", "node", "node/cluster", "node/reserve",
	},
	"node/embedding/embeddingtest": {},

	"node/host": {"internal/durable", "internal/fault", "internal/resources", "internal/space"},
	"node/integrity": {
		"fsm", "fsm/event", "fsm/sqlite/dbfile", "fsm/vector", "internal/durable", "internal/task", "node/cluster",
		"node/host", "replication",
	},
	"node/livequery": {"fsm/record", "fsm/sqlite", "internal/task"},
	"node/nodetest": {
		"fsm/event", "fsm/record", "internal/fault", "internal/ports", "internal/testenv", "node", "node/archive",
		"node/offline",
	},
	"node/offline": {
		"fsm", "fsm/event", "fsm/record", "fsm/sqlite", "fsm/sqltx", "fsm/vector", "internal/fault", "node/archive",
		"node/host", "node/integrity", "replication", "replication/logpart", "replication/replay",
	},
	"node/reserve": {
		"fsm", "fsm/cache", "fsm/record", "fsm/vector", "internal/fault", "internal/space", "internal/task",
		"node/cluster", "node/host", "node/integrity", "replication", "replication/write",
	},

	"replication": {
		"internal/fault", "internal/space", "internal/task", "replication/consensus", "replication/election",
		"replication/failover", "replication/failpoint", "replication/identity", "replication/logpart",
		"replication/machine", "replication/membership", "replication/peer", "replication/read",
		"replication/session", "replication/snapshot", "replication/storage", "replication/write",
	},
	"replication/consensus": {
		"internal/fault", "internal/space", "internal/task", "replication/failpoint", "replication/machine",
		"replication/peer", "replication/session", "replication/storage",
	},
	"replication/election": {},
	"replication/failover": {
		"internal/fault", "internal/task", "replication/consensus", "replication/election", "replication/machine",
		"replication/peer", "replication/session",
	},
	"replication/failpoint": {},
	"replication/identity":  {"replication/peer", "replication/storage"},
	"replication/logpart":   {},
	"replication/machine": {
		"internal/task", "internal/watermark", "replication/failpoint", "replication/peer", "replication/session",
		"replication/storage",
	},
	"replication/membership": {
		"internal/fault", "internal/task", "replication/consensus", "replication/election", "replication/identity",
		"replication/machine", "replication/peer",
	},
	"replication/peer": {"internal/fault", "internal/task"},
	"replication/read": {
		"internal/fault", "internal/task", "replication/consensus", "replication/election", "replication/machine",
		"replication/peer", "replication/session", "replication/storage",
	},
	"replication/replay": {
		"replication/consensus", "replication/identity", "replication/logpart", "replication/machine", "replication/peer",
		"replication/session", "replication/storage",
	},
	"replication/session": {},
	"replication/snapshot": {
		"internal/space", "internal/task", "replication/consensus", "replication/machine", "replication/membership",
		"replication/storage",
	},
	"replication/storage": {
		"internal/durable", "internal/fault", "internal/space", "internal/task", "replication/failpoint",
	},
	"replication/write": {
		"internal/fault", "internal/task", "replication/consensus", "replication/machine", "replication/peer",
		"replication/session",
	},
}

// testImports lists what the tests of a package may import in addition. All may import
// internal/testenv.
var testImports = map[string][]string{
	"api":        {"api/openid/openidtest", "fsm/sqlite", "node/embedding/embeddingtest", "replication/failpoint"},
	"api/client": {"internal/fault", "internal/ports"},
	"api/coding": {"api/wire", "internal/fault"},
	"api/hrana":  {"node/nodetest"},
	"api/openid": {"api/openid/openidtest"},
	"cmd/kissvdb/commands": {
		"api/client/sqldriver", "cmd/kissvdb/keypair", "internal/ports", "node", "node/embedding/embeddingtest",
	},
	"cmd/kissvdb/deploy": {"api/client/clienttest", "node"},
	"cmd/kissvdb/mcp":    {"api", "api/client/clienttest", "node", "node/embedding/embeddingtest"},
	"cmd/kissvdb/transfer": {
		"api", "api/client/clienttest", "internal/sqltext", "node", "node/archive", "node/offline",
	},
	"cmd/kissvdb/transfer/bulk":   {"cmd/kissvdb/transfer/formats"},
	"cmd/kissvdb/transfer/folder": {"api/client/clienttest"},
	"e2e/application":             {"api/client", "e2e/harness"},
	"e2e/benchmarks/speed": {
		"api/access", "api/client", "api/client/clienttest", "api/openid/openidtest", "cmd/kissvdb/bench", "e2e/harness",
		"e2e/harness/corpus", "e2e/harness/release", "e2e/harness/sets", "e2e/harness/wan", "fsm/record", "internal/task",
		"node/embedding/embeddingtest",
	},
	"e2e/calltypes": {"api/client", "e2e/harness"},
	"e2e/clients": {
		"api", "api/access", "api/client", "api/client/clienttest", "fsm/idempotency", "internal/ports", "node",
		"node/embedding/embeddingtest",
	},
	"e2e/cluster": {
		"api", "api/access", "api/client", "api/client/clienttest", "cmd/kissvdb/authority", "e2e/harness", "fsm",
		"fsm/record", "internal/fault", "internal/ports", "node", "node/integrity", "node/offline", "replication",
		"replication/failpoint",
	},
	"e2e/compose": {"api/client/clienttest", "node"},
	"e2e/console": {
		"api/access", "api/client/clienttest", "e2e/harness", "e2e/harness/browser", "node/embedding/embeddingtest",
	},
	"e2e/crash": {
		"e2e/harness/disk", "e2e/harness/simnet", "fsm", "fsm/event", "fsm/record", "fsm/state", "internal/space",
		"node", "node/nodetest", "replication",
	},
	"e2e/harness/wan": {"internal/ports"},
	"e2e/layout":      {"e2e/harness"},
	"e2e/limits": {
		"api/access", "api/client/clienttest", "e2e/harness", "e2e/harness/release", "e2e/harness/wan",
		"e2e/requests/grammar", "internal/durable", "internal/task", "node",
	},
	"e2e/live": {
		"api", "api/access", "api/client", "api/client/clienttest", "e2e/harness", "e2e/requests/grammar", "node",
		"node/archive", "node/offline",
	},
	"e2e/manual": {
		"api/client", "api/client/clienttest", "api/openid/openidtest", "e2e/harness", "e2e/harness/browser",
		"e2e/harness/postgres", "internal/ports",
	},
	"e2e/sqldriver": {
		"api/client", "api/client/clienttest", "api/client/sqldriver", "fsm/sqlite/syntax", "internal/sqltext", "node",
	},
	"e2e/sqlite": {
		"api/access", "api/client", "api/client/clienttest", "api/client/sqldriver", "cmd/kissvdb/commands",
		"cmd/kissvdb/results", "e2e/harness", "e2e/harness/browser", "e2e/harness/sets", "fsm/record", "internal/fault",
		"internal/sqltext", "internal/task", "node",
	},
	"e2e/thirdparty/django":     {"e2e/harness", "e2e/thirdparty", "internal/ports"},
	"e2e/thirdparty/langchain":  {"e2e/harness", "e2e/harness/release", "e2e/thirdparty"},
	"e2e/thirdparty/mcp":        {"e2e/harness", "e2e/thirdparty", "node/embedding/embeddingtest"},
	"e2e/thirdparty/migrations": {"api/client/sqldriver", "e2e/harness", "e2e/harness/release", "e2e/thirdparty"},
	"e2e/thirdparty/models": {
		"api/client", "api/client/clienttest", "e2e/harness", "e2e/harness/postgres", "e2e/harness/release",
		"internal/ports",
	},
	"e2e/thirdparty/orms":     {"e2e/harness", "e2e/harness/release", "e2e/thirdparty"},
	"e2e/thirdparty/packages": {"e2e/harness", "e2e/thirdparty"},
	"e2e/thirdparty/programs": {"e2e/harness", "e2e/thirdparty"},
	"e2e/thirdparty/react":    {"api/access", "e2e/harness", "e2e/harness/browser", "e2e/harness/sets", "e2e/thirdparty"},
	"e2e/thirdparty/recipes":  {"e2e/harness", "e2e/thirdparty", "internal/ports"},
	"e2e/thirdparty/tutorial": {"api/client/clienttest", "e2e/harness", "e2e/harness/browser", "e2e/thirdparty", "internal/ports"},
	"e2e/thirdparty/workerd":  {"api/client/clienttest", "e2e/harness", "e2e/thirdparty", "internal/ports"},
	"e2e/upgrade": {
		"api/access", "api/client", "api/client/clienttest", "e2e/harness", "e2e/harness/release", "e2e/harness/sets",
		"e2e/harness/wan", "fsm/record", "internal/task",
	},
	"e2e/web": {
		"api/access", "api/client", "api/client/clienttest", "e2e/harness", "e2e/harness/browser", "e2e/harness/sets",
		"e2e/harness/wan", "internal/ports", "node/archive",
	},
	"fsm":            {"fsm/sqlite/syntax"},
	"fsm/doc":        {"e2e/harness/corpus", "internal/resources"},
	"fsm/search":     {"e2e/harness/corpus"},
	"node":           {"internal/ports", "node/archive", "node/nodetest"},
	"node/backup":    {"fsm/event", "fsm/plan", "internal/space", "node", "node/nodetest", "node/offline"},
	"node/embedding": {"api/access", "e2e/harness/simnet", "node/embedding/embeddingtest", "node/nodetest"},
	"node/offline":   {"node", "node/nodetest"},
	"node/reserve":   {"fsm/doc", "fsm/event", "fsm/filter", "fsm/search"},
	"replication":    {"e2e/harness/simnet", "internal/ports", "replication/replay"},

	"replication/replay": {"fsm"},
}

// layer orders the packages by purpose. Whatever floorPlan says, non-test files
// import nothing from a higher layer.
type layer int

const (
	product     layer = iota
	testSupport       // helpers for our own tests and for users' tests
	endToEnd          // e2e and its subpackages
)

func layerOf(pkg string) layer {
	switch {
	case pkg == "e2e" || strings.HasPrefix(pkg, "e2e/"):
		return endToEnd
	case pkg == "internal/ports" || pkg == "internal/testenv" || strings.HasSuffix(pkg, "test"):
		return testSupport
	}
	return product
}

// topFolders lists the directories in the repository's root. It omits hidden directories and the
// directories in .gitignore, which a local cluster or a release build leaves behind.
var topFolders = []string{"api", "cmd", "docs", "e2e", "fsm", "internal", "node", "replication"}

func TestFloorPlan(t *testing.T) {
	t.Parallel()
	for _, folder := range topFolders {
		harness.Path(folder) // A cached result must not survive a new package.
	}
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports", harness.Module+"...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var pkg struct {
			ImportPath                         string
			Imports, TestImports, XTestImports []string
		}
		if err := decoder.Decode(&pkg); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimPrefix(pkg.ImportPath, harness.Module)
		allowed, listed := floorPlan[name]
		if !listed {
			t.Errorf("%s is not in the floor plan", name)
			continue
		}
		for _, dep := range inModule(pkg.Imports) {
			if !slices.Contains(allowed, dep) || layerOf(dep) > layerOf(name) {
				t.Errorf("%s must not import %s", name, dep)
			}
		}
		allowed = slices.Concat(allowed, testImports[name], []string{name, "internal/testenv"})
		for _, dep := range inModule(slices.Concat(pkg.TestImports, pkg.XTestImports)) {
			if !slices.Contains(allowed, dep) {
				t.Errorf("the tests of %s must not import %s", name, dep)
			}
		}
	}
}

// inModule returns the import paths that belong to this module, relative to it.
func inModule(paths []string) (names []string) {
	for _, path := range paths {
		if name, ok := strings.CutPrefix(path, harness.Module); ok {
			names = append(names, name)
		}
	}
	return names
}

// TestClientHasNoDependencies checks that a program that imports the client or the driver needs no
// other module. The tests of these packages count, because go mod tidy downloads their imports.
func TestClientHasNoDependencies(t *testing.T) {
	t.Parallel()
	list := func(args ...string) []string {
		return strings.Fields(harness.Output(t, exec.Command("go", append([]string{"list", "-deps"}, args...)...)))
	}
	imported := list("-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", harness.Module+"api/client/sqldriver")
	const otherModule = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	if others := list(append([]string{"-test", "-f", otherModule}, imported...)...); len(others) > 0 {
		slices.Sort(others)
		t.Errorf("%v or their tests depend on %v", imported, slices.Compact(others))
	}
}

func TestTopFolders(t *testing.T) {
	entries, err := os.ReadDir(harness.Root())
	if err != nil {
		t.Fatal(err)
	}
	ignored, err := os.ReadFile(harness.Path(".gitignore"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") || bytes.Contains(ignored, []byte("/"+e.Name()+"/\n")) {
			continue
		}
		if !slices.Contains(topFolders, e.Name()) {
			t.Errorf("folder %s is not in the floor plan", e.Name())
		}
	}
}

// TestPackageMaps checks that the files listed in package comments exist.
func TestPackageMaps(t *testing.T) {
	name := regexp.MustCompile(`\w+\.go\b`)
	maps := 0
	for pkg := range floorPlan {
		paths, err := filepath.Glob(filepath.Join(harness.Root(), pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			comment, _, _ := strings.Cut("\n"+string(text), "\npackage ")
			for line := range strings.Lines(comment) {
				if !strings.HasPrefix(line, "//\t") {
					continue
				}
				for _, file := range name.FindAllString(line, -1) {
					maps++
					if !slices.Contains(paths, filepath.Join(harness.Root(), pkg, file)) {
						t.Errorf("the comment of %s names %s, which does not exist", pkg, file)
					}
				}
			}
		}
	}
	if maps == 0 {
		t.Error("no package has a map")
	}
}

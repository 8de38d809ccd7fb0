// Package sqldriver is the database/sql driver for KissVDB.
//
//	import _ "github.com/kissvdb/kissvdb/api/client/sqldriver"
//
//	db, err := sql.Open("kissvdb", "http://a:9917,http://b:9917?api_key=secret")
//
// Programs that were written for a driver of SQLite work with it. Statements and
// transactions continue on another node if one fails, and take effect once.
//
// The data source name is a list of URLs of nodes, followed by options:
//
//	api_key            the API key, or a token
//	tls_ca             a PEM file with the authorities to trust for https
//	consistency        linearizable (default), or local: a pool reads at least its own writes
//	tx_mode            immediate (default) or deferred: when a sql.Tx takes the write lock
//	busy_timeout       how many milliseconds to wait for that lock; also a PRAGMA
//	statement_timeout  how many milliseconds a statement may run, in place of the usual limits
//	drafts             true (default), or false: replicate each statement before answering it
//
// The options of mattn/go-sqlite3 and modernc.org/sqlite, such as _fk=1, are accepted unless
// they ask for a behavior that KissVDB does not have. For other settings,
// pass a client to [NewConnector].
//
// # Values
//
// A time.Time is stored as text, such as "2006-01-02 15:04:05.999999999-07:00", and a bool
// as 0 or 1. Columns that are declared as DATE, DATETIME or TIMESTAMP return a time.Time,
// and BOOLEAN columns a bool. Strings must be UTF-8. RETURNING shows infinity as NULL.
//
// # Foreign keys
//
// Foreign keys are enforced. On a connection with PRAGMA foreign_keys=OFF, and for DROP
// TABLE, their actions do not run, and the foreign keys are checked at the commit instead. So a
// migration that rebuilds a table keeps the rows that refer to it. A rebuild that
// commits each statement on its own needs the pragma.
package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

//nolint:gochecknoinits // database/sql finds drivers by name
func init() { sql.Register("kissvdb", Driver{}) }

// Driver is the driver that is registered as "kissvdb".
type Driver struct{}

// Open implements driver.Driver. The connection has a client of its own.
func (Driver) Open(name string) (driver.Conn, error) {
	c, err := openConnector(name)
	if err != nil {
		return nil, err
	}
	connection := c.connect()
	connection.ownsConnector = true
	return connection, nil
}

// OpenConnector implements driver.DriverContext.
func (Driver) OpenConnector(name string) (driver.Connector, error) {
	c, err := openConnector(name)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// NewConnector returns a connector for sql.OpenDB that sends its requests through c. Reads use the consistency
// level of c. The caller must close c after closing the sql.DB.
func NewConnector(c *client.Client) driver.Connector {
	return &connector{shared: c.Arrays(), txMode: client.Immediate}
}

// A connector holds the state shared by the connections of a pool. They use one client session, so each
// connection sees the writes of all the connections.
type connector struct {
	shared      *client.Client
	ownsClient  bool
	busyTimeout *time.Duration // the initial busy timeout of connections, or nil if unset
	txMode      client.SQLMode
}

func openConnector(name string) (*connector, error) {
	source, err := parseSource(name)
	if err != nil {
		return nil, err
	}
	c, err := client.Open(source.config)
	if err != nil {
		return nil, err
	}
	c = c.WithStatementTimeout(source.statementTimeout)
	if !source.local {
		c = c.Linearizable()
	}
	return &connector{shared: c.Arrays(), ownsClient: true, txMode: source.txMode, busyTimeout: source.busyTimeout}, nil
}

// Connect implements driver.Connector. It sends no request.
func (c *connector) Connect(context.Context) (driver.Conn, error) { return c.connect(), nil }

func (c *connector) connect() *conn {
	connection := &conn{connector: c, client: c.shared, caller: c.shared, busyTimeout: defaultBusyTimeout}
	if c.busyTimeout != nil {
		connection.setBusyTimeout(*c.busyTimeout)
	}
	return connection
}

// Driver implements driver.Connector.
func (*connector) Driver() driver.Driver { return Driver{} }

// Close is called by sql.DB.Close.
func (c *connector) Close() error {
	if c.ownsClient {
		c.shared.Close()
	}
	return nil
}

package commands

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
)

// A devAccess lets a command without a key use the cluster of a running "kissvdb dev --app". The API key may be sent only
// over connections from dial.
type devAccess struct {
	cluster          string // the cluster id
	apiKey, tokenKey settings.Secret
}

// findDevAccess returns nil unless all urls are nodes of one "kissvdb dev --app" of the current user.
func findDevAccess(urls []string) *devAccess {
	var record devRecord
	for _, node := range urls {
		found := findDevRecord(node)
		if found.APIKeyFile == "" || record.Cluster != "" && found.Cluster != record.Cluster {
			return nil
		}
		if id, _ := clusterAt(node); id != "" && id != found.Cluster {
			return nil // Another cluster has the port of a node that is down.
		}
		record = found
	}
	apiKey, err := os.ReadFile(record.APIKeyFile)
	if err != nil {
		return nil
	}
	tokenKey, _ := os.ReadFile(record.TokenKeyFile) // Most clusters have none.
	return &devAccess{cluster: record.Cluster, apiKey: settings.Secret(apiKey), tokenKey: settings.Secret(tokenKey)}
}

// findDevRecord returns the record of the running dev cluster that has a node at the given URL, or the zero value.
func findDevRecord(node string) devRecord {
	u, err := url.Parse(node)
	if err != nil || u.Scheme != "http" || u.Hostname() != "127.0.0.1" && u.Hostname() != "localhost" {
		return devRecord{}
	}
	port, _ := strconv.ParseInt(u.Port(), 10, 64) // No record has the port 0.
	for i := range int64(devMaxNodes) {
		record, ok := readDevRecord(loopbackURL(port - i*devPortStep))
		if ok && (i == 0 || slices.Contains(record.Others, loopbackURL(port))) {
			return record
		}
	}
	return devRecord{}
}

// httpClient returns a client that reaches only this cluster.
func (a *devAccess) httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: a.dial, IdleConnTimeout: callTimeout, MaxIdleConnsPerHost: bulk.Concurrency, DisableCompression: true,
	}}
}

// dial opens a connection to a node of this cluster. It checks each connection, because a command can outlive dev, whose
// ports may then belong to another cluster.
func (a *devAccess) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: devProbeTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if err := a.identify(conn, address); err != nil {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Addr: conn.RemoteAddr(), Err: err}
	}
	return conn, nil
}

// identify returns an error unless conn leads to this cluster. Its request carries no key.
func (a *devAccess) identify(conn net.Conn, address string) error {
	if err := conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: "+address+"\r\n\r\n"); err != nil {
		return err
	}
	const maxResponseBytes = 64 << 10
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponseBytes)), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.Header.Get("Kiss-Cluster") != a.cluster {
		return errors.New("this is not the cluster of kissvdb dev --app")
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

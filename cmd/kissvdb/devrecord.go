package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// devProbeTimeout is how long a node of dev may take to answer before the next one is tried.
const devProbeTimeout = 2 * time.Second

// A devRecord tells commands where the other nodes of a running dev cluster are, so that they work
// while its first node is down. It is a file that counts only while dev holds a lock on it.
type devRecord struct {
	Cluster string   `json:"cluster"` // id
	Others  []string `json:"others"`  // URLs
}

// devRecordPath returns the file of the cluster whose first node has a port.
func devRecordPath(port string) string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("kissvdb-dev-%d-%s.json", os.Getuid(), port))
}

// publish writes the record. It is valid until withdraw is called or the process ends.
func (r *devRecord) publish(port int64) (withdraw func(), err error) {
	path := devRecordPath(fmt.Sprint(port))
	os.Remove(path) // left by a dev that was killed
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	withdraw = func() {
		os.Remove(path)
		f.Close()
	}
	if err := errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_EX), json.NewEncoder(f).Encode(r)); err != nil {
		withdraw()
		return nil, err
	}
	return withdraw, nil
}

// readDevRecord returns the record of this user's running cluster whose first node is at a URL.
func readDevRecord(first string) (r devRecord, ok bool) {
	u, err := url.Parse(first)
	if err != nil || u.Scheme != "http" || u.Hostname() != "127.0.0.1" {
		return r, false
	}
	f, err := os.OpenFile(devRecordPath(u.Port()), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return r, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() {
		return r, false
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
		return r, false
	}
	ok = json.NewDecoder(f).Decode(&r) == nil && r.Cluster != ""
	return r, ok
}

// devFallback returns node, unless that is the first node of dev and does not answer. Then it
// returns another one that identifies itself as a node of the same cluster.
func devFallback(node string) string {
	record, ok := readDevRecord(node)
	if !ok {
		return node
	}
	if _, err := clusterAt(node); err == nil {
		return node
	}
	for _, other := range record.Others {
		if id, _ := clusterAt(other); id == record.Cluster {
			return other
		}
	}
	return node
}

// clusterAt returns the id of the cluster that a node belongs to. It sends no key.
func clusterAt(node string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), devProbeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, node+"/livez", nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	return response.Header.Get("Kiss-Cluster"), nil
}

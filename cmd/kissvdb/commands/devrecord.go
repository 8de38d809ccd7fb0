package commands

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

// devProbeTimeout is how long a node of a "kissvdb dev" cluster may take to answer before the next node is
// tried.
const devProbeTimeout = 2 * time.Second

// A devRecord lists the nodes of a running "kissvdb dev" cluster, so that client commands keep working
// while the first node is down. It is stored in a file that is valid only while the dev process holds a
// lock on it.
type devRecord struct {
	Cluster string   `json:"cluster"` // the cluster id
	Others  []string `json:"others"`  // the URLs of all nodes except the first
	// These files hold the keys of a cluster that was started with --app. They are empty for other clusters.
	APIKeyFile   string `json:"api_key_file,omitempty"`
	TokenKeyFile string `json:"token_key_file,omitempty"`
}

// devRecordPath returns the path of the devRecord for the cluster whose first node listens on port.
func devRecordPath(port string) string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("kissvdb-dev-%d-%s.json", os.Getuid(), port))
}

// publish writes the record. It is valid until withdraw is called or the process ends.
func (r *devRecord) publish(port int64) (withdraw func(), err error) {
	path := devRecordPath(fmt.Sprint(port))
	// A dev process that was killed may have left the file behind.
	os.Remove(path)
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

// readDevRecord returns the record of a dev cluster, given the URL of the cluster's first node. The result
// ok is false unless such a cluster is running and belongs to the current user.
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

// devFallback returns the URL that a command should connect to, which is normally the given URL. If that
// URL belongs to the first node of a "kissvdb dev" cluster and the node does not answer, devFallback
// returns the URL of another node that answers with the same cluster id.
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

// clusterAt asks the node at the given URL for its cluster id. The request carries no API key.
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

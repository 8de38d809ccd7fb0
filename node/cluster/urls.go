package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/task"
)

// Clients that start on a node which is cut off need the addresses of the other members most, and that is when the
// node cannot ask for them. Each node therefore collects them in advance, and keeps them across restarts.

const (
	// urlsFile holds the client addresses of the members, as a JSON object by member id. It is only a cache.
	urlsFile = "URLS"
	// urlsInterval is how often a node checks whether it lacks the addresses of a member.
	urlsInterval = time.Second
	// urlsRefresh is how often a node asks all members, to notice addresses that have changed.
	urlsRefresh = 30 * time.Second
)

// lastURLs returns the client addresses that a member last reported, with its main address first.
func (ms *Members) lastURLs(id string) []string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	info, answered := ms.infos[id]
	switch {
	case !answered:
		return ms.savedURLs[id]
	case len(info.URLs) == 0 && info.URL != "":
		return []string{info.URL}
	}
	return info.URLs
}

// knownURLs returns the result of lastURLs for each member whose addresses are known, and reports whether all
// members have answered since this node started.
func (ms *Members) knownURLs() (urls map[string][]string, allAnswered bool) {
	urls, allAnswered = map[string][]string{}, true
	for _, id := range ms.replica.MemberIDs() {
		if last := ms.lastURLs(id); len(last) > 0 {
			urls[id] = last
		}
		if _, answered := ms.LastInfo(id); !answered {
			allAnswered = false
		}
	}
	return urls, allAnswered
}

// URLs returns the addresses for clients that each member last reported, by member id. It
// includes members that cannot be reached at present.
func (ms *Members) URLs(ctx context.Context) map[string][]string {
	ctx, cancel := ms.WithTimeout(ctx)
	defer cancel()
	ms.Poll(ctx)
	urls, _ := ms.knownURLs()
	return urls
}

// LoadURLs reads the addresses that CollectURLs has saved in the data directory dir.
func (ms *Members) LoadURLs(dir string) {
	var saved map[string][]string
	b, err := os.ReadFile(filepath.Join(dir, urlsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil {
		ms.log.Info("cannot read the saved addresses of the members", "file", urlsFile, "error", err)
		return
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.savedURLs = saved
}

// CollectURLs keeps the members' addresses up to date, and saves them in the data directory dir, until ctx ends.
func (ms *Members) CollectURLs(ctx context.Context, dir string) {
	var polled time.Time
	for running := true; running; running = task.Sleep(ctx, urlsInterval) {
		urls, allAnswered := ms.knownURLs()
		if !allAnswered || time.Since(polled) >= urlsRefresh {
			urls, polled = ms.URLs(ctx), time.Now()
		}
		if err := ms.saveURLs(dir, urls); err != nil {
			ms.log.Debug("cannot save the addresses of the members", "error", err)
		}
	}
}

// saveURLs writes the addresses of the other members to urlsFile if they have changed. A single node writes nothing.
func (ms *Members) saveURLs(dir string, urls map[string][]string) error {
	delete(urls, ms.self)
	ms.mu.Lock()
	unchanged := maps.EqualFunc(urls, ms.savedURLs, slices.Equal)
	ms.mu.Unlock()
	if unchanged || len(urls) == 0 {
		return nil
	}
	encode := func(w io.Writer) error { return json.NewEncoder(w).Encode(urls) }
	if err := durable.Write(filepath.Join(dir, urlsFile), encode); err != nil {
		return err
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.savedURLs = urls
	return nil
}

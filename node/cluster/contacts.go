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
	// contactsFile holds the contacts of the other members, as a JSON object by member id. It is only a cache.
	contactsFile = "CONTACTS"
	// contactsInterval is how often a node checks whether it lacks the contact of a member.
	contactsInterval = time.Second
	// contactsRefresh is how often a node asks all members, to notice contacts that have changed.
	contactsRefresh = 30 * time.Second
)

// A contact holds the parts of a member's Info that remain valid while the member cannot be reached.
type contact struct {
	URL      string   `json:"url"`
	URLs     []string `json:"urls,omitempty"`
	Priority int      `json:"priority,omitempty"`
}

func (c contact) equal(other contact) bool {
	return c.URL == other.URL && slices.Equal(c.URLs, other.URLs) && c.Priority == other.Priority
}

// lastContact returns the contact that a member last reported, even if that was before this node restarted.
func (ms *Members) lastContact(id string) (_ contact, known bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if i, answered := ms.infos[id]; answered {
		return contact{URL: i.URL, URLs: i.URLs, Priority: i.Priority}, true
	}
	saved, known := ms.saved[id]
	return saved, known
}

// URLs returns the addresses for clients that each member last reported, by member id. It
// includes members that cannot be reached at present.
func (ms *Members) URLs(ctx context.Context) map[string][]string {
	ctx, cancel := ms.WithTimeout(ctx)
	defer cancel()
	urls := map[string][]string{}
	for _, m := range ms.Poll(ctx) {
		if c, _ := ms.lastContact(m.ID); len(c.URLs) > 0 {
			urls[m.ID] = c.URLs
		} else if c.URL != "" {
			urls[m.ID] = []string{c.URL}
		}
	}
	return urls
}

// LoadContacts reads the contacts that CollectContacts has saved in the data directory dir.
func (ms *Members) LoadContacts(dir string) {
	var saved map[string]contact
	b, err := os.ReadFile(filepath.Join(dir, contactsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil {
		ms.log.Info("cannot read the saved addresses of the members", "file", contactsFile, "error", err)
		return
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.saved = saved
}

// CollectContacts keeps the members' contacts up to date, and saves them in the data directory dir, until ctx ends.
func (ms *Members) CollectContacts(ctx context.Context, dir string) {
	unheard := func(id string) bool {
		_, answered := ms.LastInfo(id)
		return !answered
	}
	var polled time.Time
	for running := true; running; running = task.Sleep(ctx, contactsInterval) {
		others := slices.DeleteFunc(ms.replica.MemberIDs(), func(id string) bool { return id == ms.self })
		if len(others) == 0 {
			continue
		}
		if slices.ContainsFunc(others, unheard) || time.Since(polled) >= contactsRefresh {
			polled = time.Now()
			ms.Poll(ctx)
		}
		if err := ms.saveContacts(dir, others); err != nil {
			ms.log.Debug("cannot save the addresses of the members", "error", err)
		}
	}
}

// saveContacts writes the contacts of the members with the given ids to contactsFile, if they have changed.
func (ms *Members) saveContacts(dir string, ids []string) error {
	contacts := map[string]contact{}
	for _, id := range ids {
		if c, known := ms.lastContact(id); known {
			contacts[id] = c
		}
	}
	ms.mu.Lock()
	unchanged := maps.EqualFunc(contacts, ms.saved, contact.equal)
	ms.mu.Unlock()
	if unchanged {
		return nil
	}
	encode := func(w io.Writer) error { return json.NewEncoder(w).Encode(contacts) }
	if err := durable.Write(filepath.Join(dir, contactsFile), encode); err != nil {
		return err
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.saved = contacts
	return nil
}

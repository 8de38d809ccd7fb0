package settings

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Holder identifies a node that gets a certificate, and the host names under which its API is reached.
type Holder struct {
	ID    NodeID
	Hosts []string
}

func parseHolder(text string, tag *kong.Tag) (Holder, error) {
	id, hosts, _ := strings.Cut(text, "=")
	if id == "" {
		return Holder{}, fmt.Errorf("%s is not ID or ID=HOST", Quote(text))
	}
	parsed, err := parseNodeID(id, tag)
	if err != nil {
		return Holder{}, err
	}
	holder := Holder{ID: parsed}
	for _, part := range split(hosts) {
		host, err := parseHost(part, tag)
		if err != nil {
			return Holder{}, err
		}
		if host == "" {
			return Holder{}, fmt.Errorf("%s has an empty host", Quote(text))
		}
		holder.Hosts = append(holder.Hosts, string(host))
	}
	return holder, nil
}

// Pattern names what a token gives access to.
type Pattern string

func parsePattern(text string, _ *kong.Tag) (Pattern, error) {
	return Pattern(text), access.CheckPattern(text)
}

func parseRule(text string, _ *kong.Tag) (access.Rule, error) { return access.ParseRule(text) }

func parseFormat(text string, _ *kong.Tag) (results.Format, error) { return results.ParseFormat(text) }

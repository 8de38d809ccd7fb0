package main

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// The types of settings. Each has a function in this file that parses the text of a
// flag or an environment variable. The zero value means unset.
type (
	// Path is the name of a file or directory.
	Path string
	// Secret is a text that is never printed.
	Secret string
	// Host is an IP address or a host name.
	Host string
	// HostPort is a host and a port.
	HostPort string
	// NodeID names a node.
	NodeID string
	// Collection names a collection.
	Collection string
	// Endpoints are URLs of nodes.
	Endpoints []string
	// AdvertisedURLs are URLs of the same API: scheme, host and port.
	AdvertisedURLs []string
	// Origins are the origins of web pages.
	Origins []string
	// Members are peer addresses of a running cluster.
	Members []HostPort
	// Peers are the founding nodes of a cluster.
	Peers []Peer
	// LogLevel is a level of the log.
	LogLevel slog.Level
	// LogFormat is how lines of the log are written.
	LogFormat string
	// CollectorURL is where a collector takes traces.
	CollectorURL string
	// Headers are headers of requests, by name.
	Headers map[string]Secret
)

// Peer is one founding node.
type Peer struct {
	ID      NodeID
	Address HostPort
}

// String hides the secret in formatted output.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return "[secret]"
}

const (
	maxNodeID     = 64
	maxCollection = 255
	maxPeers      = 15
	maxURLs       = 8
	maxQuoted     = 40 // how many bytes of an invalid value an error repeats
	maxSetting    = 4096
)

// levelCritical is for errors that end the process.
const levelCritical = slog.LevelError + 4

// logLevels are the names of the levels.
var logLevels = map[slog.Level]string{
	slog.LevelInfo: "info", slog.LevelWarn: "warning", slog.LevelError: "error", levelCritical: "critical",
}

// parsePath refuses paths with quotes, ~ or variables, which were meant for a shell and
// would name another file here. If a file with exactly this name exists, it is
// accepted.
func parsePath(text string, _ *kong.Tag) (Path, error) {
	if strings.ContainsFunc(text, isControl) {
		return "", errors.New("holds a control character")
	}
	if len(text) > maxSetting {
		return "", fmt.Errorf("is longer than %d bytes", maxSetting)
	}
	wrong := ""
	switch {
	case strings.Trim(text, `"'`) != text:
		wrong = "has quotes that would be part of the name: leave them out"
	case strings.TrimSpace(text) != text:
		wrong = "begins or ends with a space: leave it out"
	case strings.HasPrefix(text, "~"):
		wrong = "begins with ~, which only a shell replaces: write the whole path"
	case namesVariable(text):
		wrong = "names a variable, which only a shell replaces: write its value"
	}
	if wrong != "" {
		if _, err := os.Lstat(text); err != nil {
			return "", fmt.Errorf("%s %s (if the name is intended, create it first)", quoteValue(text), wrong)
		}
	}
	return Path(text), nil
}

// namesVariable reports whether a shell would replace a part of text.
func namesVariable(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "$")[1:], func(rest string) bool {
		return rest != "" &&
			(rest[0] == '{' || rest[0] == '(' || rest[0] != '.' && rest[0] != '-' && isNameByte(rune(rest[0])))
	})
}

// isQuoted reports whether a value has quotes that were not removed. docker's
// --env-file keeps them; systemd, compose and shells remove them.
func isQuoted(text string) bool {
	return len(text) > 1 && (text[0] == '"' || text[0] == '\'') && text[len(text)-1] == text[0]
}

// parseSecret refuses keys that cannot be sent in a header, for example with the line
// end of a key file.
func parseSecret(text string, _ *kong.Tag) (Secret, error) {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("holds a character that is not printable ASCII, or a space")
	}
	if len(text) > maxSetting {
		return "", fmt.Errorf("is longer than %d bytes", maxSetting)
	}
	return Secret(text), nil
}

// parseWhole parses a whole number between min (default 1) and max of the tag.
func parseWhole(text string, tag *kong.Tag) (int64, error) {
	low, high, err := bounds(tag)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return 0, fmt.Errorf("%s is not a whole number", quoteValue(text))
	}
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%s is out of range, %d to %d", quoteValue(text), low, high)
	}
	return n, nil
}

func bounds(tag *kong.Tag) (low, high int64, err error) {
	low = 1
	if tag.Has("min") {
		if low, err = tag.GetInt("min"); err != nil {
			return 0, 0, fmt.Errorf("min tag: %w", err)
		}
	}
	if high, err = tag.GetInt("max"); err != nil {
		return 0, 0, fmt.Errorf("max tag: %w", err)
	}
	return low, high, nil
}

func parseSwitch(text string, _ *kong.Tag) (bool, error) {
	switch strings.ToLower(text) {
	case "1", "true", "on":
		return true, nil
	case "0", "false", "off", "":
		return false, nil
	}
	return false, fmt.Errorf("%s is not one of 1, true, on, 0, false, off", quoteValue(text))
}

func parseHost(text string, _ *kong.Tag) (Host, error) {
	if text == "" {
		return "", nil
	}
	bare := text
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		bare = text[1 : len(text)-1]
	}
	if _, err := netip.ParseAddr(bare); err == nil {
		return Host(bare), nil
	}
	if !isHostName(text) {
		return "", fmt.Errorf("%s is not a valid IP address or host name", quoteValue(text))
	}
	return Host(text), nil
}

func parseHostPort(text string, tag *kong.Tag) (HostPort, error) {
	if text == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || host == "" {
		return "", fmt.Errorf("%s is not HOST:PORT", quoteValue(text))
	}
	parsed, err := parseHost(host, tag)
	if err != nil {
		return "", err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return "", fmt.Errorf("%s must have a port from 1 to 65535", quoteValue(text))
	}
	return HostPort(net.JoinHostPort(string(parsed), strconv.FormatUint(n, 10))), nil
}

func parseNodeID(text string, _ *kong.Tag) (NodeID, error) {
	return NodeID(text), checkName(text, maxNodeID)
}

func parseCollection(text string, _ *kong.Tag) (Collection, error) {
	if text == "" {
		return "", errors.New("is empty")
	}
	return Collection(text), checkName(text, maxCollection)
}

// checkName returns an error if text cannot be a file name.
func checkName(text string, most int) error {
	if len(text) > most {
		return fmt.Errorf("is longer than %d bytes", most)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return !isNameByte(r) }) || strings.HasPrefix(text, ".") {
		return fmt.Errorf("%s may hold only A-Z a-z 0-9 _ . - and no leading dot", quoteValue(text))
	}
	return nil
}

func parseURLs(text string, _ *kong.Tag) (AdvertisedURLs, error) {
	var urls AdvertisedURLs
	for _, part := range split(text) {
		u, err := url.Parse(part)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" {
			return nil, fmt.Errorf("%s is not http://HOST:PORT or https://HOST:PORT", quoteValue(part))
		}
		if u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
			return nil, errors.New("may hold a scheme, a host and a port only")
		}
		urls = append(urls, u.Scheme+"://"+u.Host)
	}
	if len(urls) > maxURLs {
		return nil, fmt.Errorf("names %d URLs, at most %d are allowed", len(urls), maxURLs)
	}
	return urls, nil
}

// parseEndpoints accepts nodes with and without a scheme.
func parseEndpoints(text string, tag *kong.Tag) (Endpoints, error) {
	nodes := split(text)
	for i, node := range nodes {
		if !strings.Contains(node, "://") {
			nodes[i] = "http://" + node
		}
	}
	urls, err := parseURLs(strings.Join(nodes, ","), tag)
	return Endpoints(urls), err
}

func parseFormat(text string, _ *kong.Tag) (results.Format, error) { return results.ParseFormat(text) }

// longUnit matches a number of days or weeks in a duration.
var longUnit = regexp.MustCompile(`[\d.]+[dw]`)

// parseDuration is like time.ParseDuration, with the units d (24 hours) and w (7 days).
func parseDuration(text string, _ *kong.Tag) (time.Duration, error) {
	d, err := time.ParseDuration(longUnit.ReplaceAllStringFunc(text, func(part string) string {
		days, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		if strings.HasSuffix(part, "w") {
			days *= 7
		}
		return strconv.FormatFloat(24*days, 'f', -1, 64) + "h"
	}))
	if d < 0 {
		return 0, errors.New("must not be negative")
	}
	if err != nil {
		return 0, fmt.Errorf("%s is not a duration such as 500ms, 90s, 15m, 1h30m, 7d or 2w", quoteValue(text))
	}
	return d, nil
}

func parseOrigins(text string, _ *kong.Tag) (Origins, error) {
	var origins Origins
	for _, part := range split(text) {
		u, err := url.Parse(part)
		if part != "*" && (err != nil || u.Scheme == "" || u.Host == "" || u.Scheme+"://"+u.Host != part) {
			return nil, fmt.Errorf("%s is not an origin such as https://app.example.com", quoteValue(part))
		}
		origins = append(origins, part)
	}
	return origins, nil
}

func parseMembers(text string, tag *kong.Tag) (Members, error) {
	var members Members
	for _, part := range split(text) {
		address, err := parseHostPort(part, tag)
		if err != nil {
			return nil, err
		}
		if address == "" {
			return nil, fmt.Errorf("%s has an empty entry", quoteValue(text))
		}
		members = append(members, address)
	}
	if len(members) > maxPeers {
		return nil, fmt.Errorf("names %d addresses, at most %d are allowed", len(members), maxPeers)
	}
	return members, nil
}

func parsePeers(text string, tag *kong.Tag) (Peers, error) {
	var peers Peers
	for _, part := range split(text) {
		peer, err := parsePeer(part, tag)
		if err != nil {
			return nil, err
		}
		for _, other := range peers {
			if other.ID == peer.ID || other.Address == peer.Address {
				return nil, fmt.Errorf("names %s twice", quoteValue(part))
			}
		}
		peers = append(peers, peer)
	}
	if len(peers) > maxPeers {
		return nil, fmt.Errorf("names %d nodes, at most %d are allowed", len(peers), maxPeers)
	}
	return peers, nil
}

func parsePeer(text string, tag *kong.Tag) (Peer, error) {
	id, address, found := strings.Cut(text, "=")
	if !found || id == "" || address == "" {
		return Peer{}, fmt.Errorf("%s is not ID=HOST:PORT", quoteValue(text))
	}
	var peer Peer
	var err error
	if peer.ID, err = parseNodeID(id, tag); err != nil {
		return Peer{}, err
	}
	peer.Address, err = parseHostPort(address, tag)
	return peer, err
}

func parseLogLevel(text string, _ *kong.Tag) (LogLevel, error) {
	for level, name := range logLevels {
		if name == text {
			return LogLevel(level), nil
		}
	}
	return 0, fmt.Errorf("%s is not one of info, warning, error, critical", quoteValue(text))
}

// The formats of the log.
const (
	logText LogFormat = "text"
	logJSON LogFormat = "json"
)

func parseLogFormat(text string, _ *kong.Tag) (LogFormat, error) {
	if format := LogFormat(text); format == logText || format == logJSON {
		return format, nil
	}
	return "", fmt.Errorf("%s is not one of text, json", quoteValue(text))
}

// parseHeaders parses NAME=VALUE,... as OpenTelemetry does: values may be percent-encoded.
func parseHeaders(text string, _ *kong.Tag) (Headers, error) {
	headers := Headers{}
	for _, part := range split(text) {
		name, value, found := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(value))
		badName := name == "" || strings.ContainsFunc(name, func(r rune) bool { return !isNameByte(r) })
		if !found || badName || err != nil || strings.ContainsFunc(value, isControl) {
			return nil, errors.New("is not a list of NAME=VALUE") // without the text, which may have a key
		}
		headers[name] = Secret(value)
	}
	return headers, nil
}

// String returns the names.
func (h Headers) String() string { return strings.Join(slices.Sorted(maps.Keys(h)), ",") }

// split splits a comma-separated list and trims its elements.
func split(text string) []string {
	if text == "" {
		return nil
	}
	parts := strings.Split(text, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

// quoteValue quotes an invalid value for an error, shortened to fit on a line.
func quoteValue(text string) string {
	if len(text) > maxQuoted {
		text = text[:maxQuoted] + "..."
	}
	return strconv.Quote(text)
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// isHostName reports whether text is a valid host name. If the last label is a number,
// it is probably a mistyped IP address.
func isHostName(text string) bool {
	if text == "" || len(text) > 253 {
		return false
	}
	labels := strings.Split(strings.TrimSuffix(text, "."), ".")
	bad := func(label string) bool {
		return label == "" || len(label) > 63 || strings.HasPrefix(label, "-") || strings.HasSuffix(label, "-") ||
			strings.ContainsFunc(label, func(r rune) bool { return r == '.' || !isNameByte(r) })
	}
	last := labels[len(labels)-1]
	return !slices.ContainsFunc(labels, bad) &&
		strings.ContainsFunc(last, func(r rune) bool { return r < '0' || r > '9' })
}

func isNameByte(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '.' || r == '-'
}

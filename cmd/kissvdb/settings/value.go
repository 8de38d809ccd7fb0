package settings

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
)

// These are the types of settings. Each has a function, listed in Decoders, that parses the text of a flag
// or an environment variable. An empty value means that the setting is unset.
type (
	// Path is the name of a file or directory.
	Path string
	// Secret is a string that is hidden in formatted output.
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
	// AdvertisedURLs are the URLs at which clients reach a node's API. Each has only a scheme, a host and a
	// port.
	AdvertisedURLs []string
	// Origins are the web origins that CORS allows to call the API.
	Origins []string
	// Members are peer addresses of a running cluster.
	Members []HostPort
	// Peers are the founding nodes of a cluster.
	Peers []Peer
	// LogLevel is the lowest severity that is logged.
	LogLevel slog.Level
	// LogFormat is how lines of the log are written.
	LogFormat string
	// CollectorURL is the URL at which an OpenTelemetry collector receives traces.
	CollectorURL string
	// ProviderURL is the base of an API that makes embeddings.
	ProviderURL string
	// Headers maps HTTP header names to their values, which may be secret.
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
	// maxQuoted is the maximum number of bytes of an invalid value that an error message quotes.
	maxQuoted  = 40
	maxSetting = 4096
)

// LevelCritical is for errors that end the process.
const LevelCritical = slog.LevelError + 4

// logLevels are the names of the levels.
var logLevels = map[slog.Level]string{
	slog.LevelInfo: "info", slog.LevelWarn: "warning", slog.LevelError: "error", LevelCritical: "critical",
}

// parsePath parses a file name. It refuses a name with surrounding quotes or spaces, a leading ~ or a
// $variable, because the user probably expected a shell to expand it. Such a name is accepted if a file
// with exactly that name exists.
func parsePath(text string, _ *kong.Tag) (Path, error) {
	if strings.ContainsFunc(text, IsControl) {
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
			return "", fmt.Errorf("%s %s (if the name is intended, create it first)", Quote(text), wrong)
		}
	}
	return Path(text), nil
}

// namesVariable reports whether text contains a shell substitution such as $HOME, ${HOME} or $(pwd).
func namesVariable(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "$")[1:], func(rest string) bool {
		return rest != "" &&
			(rest[0] == '{' || rest[0] == '(' || rest[0] != '.' && rest[0] != '-' && IsNameByte(rune(rest[0])))
	})
}

// isQuoted reports whether a value has quotes that were not removed. docker's
// --env-file keeps them; systemd, compose and shells remove them.
func isQuoted(text string) bool {
	return len(text) > 1 && (text[0] == '"' || text[0] == '\'') && text[len(text)-1] == text[0]
}

// parseSecret refuses a key that cannot be sent in an HTTP header, such as a key read from a file with its
// trailing newline.
func parseSecret(text string, _ *kong.Tag) (Secret, error) {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("holds a character that is not printable ASCII, or a space")
	}
	if len(text) > maxSetting {
		return "", fmt.Errorf("is longer than %d bytes", maxSetting)
	}
	return Secret(text), nil
}

// parseWhole parses an integer within the range given by the field's min and max tags. The default minimum
// is 1.
func parseWhole(text string, tag *kong.Tag) (int64, error) {
	low, high, err := bounds(tag)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return 0, fmt.Errorf("%s is not a whole number", Quote(text))
	}
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%s is out of range, %d to %d", Quote(text), low, high)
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
	return false, fmt.Errorf("%s is not one of 1, true, on, 0, false, off", Quote(text))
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
		return "", fmt.Errorf("%s is not a valid IP address or host name", Quote(text))
	}
	return Host(text), nil
}

func parseHostPort(text string, tag *kong.Tag) (HostPort, error) {
	if text == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || host == "" {
		return "", fmt.Errorf("%s is not HOST:PORT", Quote(text))
	}
	parsed, err := parseHost(host, tag)
	if err != nil {
		return "", err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return "", fmt.Errorf("%s must have a port from 1 to 65535", Quote(text))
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

// checkName returns an error if text is longer than maxLen bytes or is not safe to use as a file name.
func checkName(text string, maxLen int) error {
	if len(text) > maxLen {
		return fmt.Errorf("is longer than %d bytes", maxLen)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return !IsNameByte(r) }) || strings.HasPrefix(text, ".") {
		return fmt.Errorf("%s may hold only A-Z a-z 0-9 _ . - and no leading dot", Quote(text))
	}
	return nil
}

func parseURLs(text string, _ *kong.Tag) (AdvertisedURLs, error) {
	var urls AdvertisedURLs
	for _, part := range split(text) {
		u, err := url.Parse(part)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" {
			return nil, fmt.Errorf("%s is not http://HOST:PORT or https://HOST:PORT", Quote(part))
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

// ParseEndpoints parses a comma-separated list of node URLs. The scheme defaults to http.
func ParseEndpoints(text string, tag *kong.Tag) (Endpoints, error) {
	nodes := split(text)
	for i, node := range nodes {
		if !strings.Contains(node, "://") {
			nodes[i] = "http://" + node
		}
	}
	urls, err := parseURLs(strings.Join(nodes, ","), tag)
	return Endpoints(urls), err
}

// longUnit matches a number of days or weeks in a duration.
var longUnit = regexp.MustCompile(`[\d.]+[dw]`)

// ParseDuration is like time.ParseDuration, with the units d (24 hours) and w (7 days).
func ParseDuration(text string, _ *kong.Tag) (time.Duration, error) {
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
		return 0, fmt.Errorf("%s is not a duration such as 500ms, 90s, 15m, 1h30m, 7d or 2w", Quote(text))
	}
	return d, nil
}

func parseOrigins(text string, _ *kong.Tag) (Origins, error) {
	var origins Origins
	for _, part := range split(text) {
		u, err := url.Parse(part)
		if part != "*" && (err != nil || u.Scheme == "" || u.Host == "" || u.Scheme+"://"+u.Host != part) {
			return nil, fmt.Errorf("%s is not an origin such as https://app.example.com", Quote(part))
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
			return nil, fmt.Errorf("%s has an empty entry", Quote(text))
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
				return nil, fmt.Errorf("names %s twice", Quote(part))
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
		return Peer{}, fmt.Errorf("%s is not ID=HOST:PORT", Quote(text))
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
	return 0, fmt.Errorf("%s is not one of info, warning, error, critical", Quote(text))
}

// The formats of the log.
const (
	LogText LogFormat = "text"
	LogJSON LogFormat = "json"
)

func parseLogFormat(text string, _ *kong.Tag) (LogFormat, error) {
	if format := LogFormat(text); format == LogText || format == LogJSON {
		return format, nil
	}
	return "", fmt.Errorf("%s is not one of text, json", Quote(text))
}

// parseHeaders parses NAME=VALUE,... as OpenTelemetry does: values may be percent-encoded.
func parseHeaders(text string, _ *kong.Tag) (Headers, error) {
	headers := Headers{}
	for _, part := range split(text) {
		name, value, found := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(value))
		badName := name == "" || strings.ContainsFunc(name, func(r rune) bool { return !IsNameByte(r) })
		if !found || badName || err != nil || strings.ContainsFunc(value, IsControl) {
			// The error does not quote the text, because a header may contain a secret.
			return nil, errors.New("is not a list of NAME=VALUE")
		}
		headers[name] = Secret(value)
	}
	return headers, nil
}

// String returns only the header names, because the values may be secret.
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

// Quote quotes an invalid value for an error, shortened to fit on a line.
func Quote(text string) string {
	if len(text) > maxQuoted {
		text = text[:maxQuoted] + "..."
	}
	return strconv.Quote(text)
}

// IsControl reports whether r is a control character of ASCII.
func IsControl(r rune) bool { return r < ' ' || r == 0x7f }

// isHostName reports whether text is a valid host name. It rejects a name whose last label is a number,
// because that is probably a mistyped IP address.
func isHostName(text string) bool {
	if text == "" || len(text) > 253 {
		return false
	}
	labels := strings.Split(strings.TrimSuffix(text, "."), ".")
	bad := func(label string) bool {
		return label == "" || len(label) > 63 || strings.HasPrefix(label, "-") || strings.HasSuffix(label, "-") ||
			strings.ContainsFunc(label, func(r rune) bool { return r == '.' || !IsNameByte(r) })
	}
	last := labels[len(labels)-1]
	return !slices.ContainsFunc(labels, bad) &&
		strings.ContainsFunc(last, func(r rune) bool { return r < '0' || r > '9' })
}

// IsNameByte reports whether r may occur in the name of a node or a collection.
func IsNameByte(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '.' || r == '-'
}

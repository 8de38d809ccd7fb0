package settings

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"os"
	"reflect"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// minSegment is the minimum size of a segment of the event log, in bytes. A smaller setting would create a
// file for each event. For compatibility it is raised to this value rather than refused.
const minSegment = 1 << 10

// retentionSegments is the default number of segments of the event log.
const retentionSegments = 8

// EventConfig returns the configuration of the event log.
func (s *Storage) EventConfig() event.Config {
	return event.Config{
		SegmentBytes: max(s.WALSegmentMaxBytes, minSegment),
		Retention:    int(cmp.Or(s.WALRetentionSegments, retentionSegments)),
		Expendable:   s.WALRetentionSegments == 0,
		Ring:         int(s.LiveBroadcastCap),
		BufferSize:   int(s.EventBufferSize),
	}
}

// Keyed reports whether the API requires a key or a token.
func (s *Settings) Keyed() bool { return s.APIKey != "" || s.TokenKey != "" }

// Advertised returns the URLs at which clients reach this node.
func (s *Settings) Advertised() []string {
	if len(s.AdvertiseURL) > 0 {
		return s.AdvertiseURL
	}
	host := string(s.Bind)
	if IsUnspecified(host) {
		if name, err := os.Hostname(); err == nil {
			host = name
		}
	}
	return []string{NodeURL(s.TLSCert != "", host, s.Port)}
}

// NodeURL returns the URL of a node's API.
func NodeURL(secure bool, host string, port int64) string {
	scheme := "http"
	if secure {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

// Effective returns the value that a node would use for flag, including defaults that are derived from
// other settings.
func (s *Settings) Effective(flag *kong.Flag) string {
	if !flag.Target.IsZero() || flag.IsBool() || flag.HasDefault {
		return display(flag.Target)
	}
	switch flag.Name {
	case "advertise-url":
		return strings.Join(s.Advertised(), ",")
	case "oidc-rate":
		return defaultOIDCRate
	case "wal-retention-segments":
		return fmt.Sprint(retentionSegments)
	case "sqlite-db-path":
		if s.DataDir != "" {
			return strings.Replace(flag.PlaceHolder, "DATA_DIR", string(s.DataDir), 1)
		}
	}
	return ""
}

// display formats value as it would be written in an environment variable.
func display(value reflect.Value) string {
	switch value := value.Interface().(type) {
	case LogLevel:
		return logLevels[slog.Level(value)]
	case Peer:
		return string(value.ID) + "=" + string(value.Address)
	}
	if value.Kind() != reflect.Slice {
		return fmt.Sprint(value.Interface())
	}
	var parts []string
	for i := range value.Len() {
		parts = append(parts, display(value.Index(i)))
	}
	return strings.Join(parts, ",")
}

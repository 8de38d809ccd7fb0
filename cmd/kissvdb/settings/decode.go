package settings

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/internal/permission"
)

// UnusableFile returns the usage error for a setting whose file has failed with err.
func UnusableFile(setting string, err error) error {
	return usage.Invalid(setting, permission.Explain(err).Error())
}

// fromEnvironment pairs the unparsed value of an environment variable with its name, so that a parse error
// can name the variable.
type fromEnvironment struct {
	variable string
	text     string
}

// Environment holds the environment variables, and provides values for flags that are not on the command
// line. An empty variable counts as unset, so the next variable in the flag's env tag is tried.
type Environment map[string]string

// NewEnvironment parses "NAME=value" pairs. The last value of a name is used.
func NewEnvironment(pairs []string) Environment {
	env := make(Environment, len(pairs))
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	// Other programs read RUST_LOG too, so a value such as hyper=debug is not an error.
	if _, err := parseLogLevel(env["RUST_LOG"], nil); err != nil {
		delete(env, "RUST_LOG")
	}
	return env
}

// checkShared returns an error if the named variable has a value that a node cannot use, but that may be meant for
// another program. Releases before 0.8 did not read these variables, so such a value must not prevent a start.
func (e Environment) checkShared(name string) (err error) {
	switch text := e[name]; {
	case text == "":
	case name == "EMBED_URL":
		_, err = parseProviderURL(text, nil)
	case name == "EMBED_API_KEY":
		_, err = parseSecret(text, nil)
	}
	return err
}

// Warnings describes the variables that are ignored because they fail checkShared.
func (e Environment) Warnings() (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		if warning := e.WhyIgnored(name); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// WhyIgnored describes the named variable if it fails checkShared, and returns "" otherwise.
func (e Environment) WhyIgnored(name string) string {
	if err := e.checkShared(name); err != nil {
		return fmt.Sprintf("%s is ignored, because it %v", name, err)
	}
	return ""
}

// Validate implements kong.Resolver.
func (Environment) Validate(*kong.Application) error { return nil }

// Resolve implements kong.Resolver.
func (e Environment) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	// Most flag types have a custom decoder, which accepts a fromEnvironment value. Flags of type string
	// are decoded by kong itself, which needs the variable's text without that wrapper.
	_, plain := flag.Target.Interface().(string)
	for _, name := range flag.Envs {
		if e.checkShared(name) != nil {
			continue
		}
		if text := e[name]; text != "" && plain {
			return text, nil
		} else if text != "" {
			return fromEnvironment{variable: name, text: text}, nil
		}
	}
	return nil, nil
}

// DisableKongEnv prevents kong from reading environment variables itself. They are looked up by
// Environment.Resolve instead, which lets tests supply their own values and lets errors name the variable.
// The variable names remain in flag.Envs for the help text.
func DisableKongEnv(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok {
			flag.Tag.Envs = nil
		}
		return next(nil)
	})
}

// decoder parses text into a T, from a flag or a variable.
type decoder[T any] func(text string, tag *kong.Tag) (T, error)

// option makes kong use d for all values of type T.
func (d decoder[T]) option() kong.Option {
	return kong.TypeMapper(reflect.TypeFor[T](), d)
}

// Decode implements kong.Mapper.
func (d decoder[T]) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	setting := ctx.Value.ShortSummary()
	text := "true"
	if !d.IsBool() || ctx.Scan.Peek().Type == kong.FlagValueToken {
		token := ctx.Scan.Pop()
		if token.IsEOL() || token.Type != kong.FlagValueToken && strings.HasPrefix(token.String(), "--") {
			return usage.Invalid(setting, "needs a value")
		}
		switch value := token.Value.(type) {
		case fromEnvironment:
			setting, text = value.variable, value.text
		default:
			text = fmt.Sprint(value)
		}
	}
	value, err := d(text, ctx.Value.Tag)
	if err != nil {
		reason := err.Error()
		if isQuoted(text) && !strings.Contains(reason, "quotes") {
			reason += "; the quotes are part of the value: leave them out"
		}
		return usage.Invalid(setting, reason)
	}
	target.Set(reflect.ValueOf(value))
	return nil
}

// IsBool implements kong.BoolMapper: a boolean flag needs no value.
func (d decoder[T]) IsBool() bool { return reflect.TypeFor[T]().Kind() == reflect.Bool }

// Decoders returns the parsers for all types of values.
func Decoders() []kong.Option {
	return []kong.Option{
		decoder[Integer](parseInteger).option(),
		decoder[int64](parseWhole).option(),
		decoder[bool](parseSwitch).option(),
		decoder[time.Duration](ParseDuration).option(),
		decoder[Path](parsePath).option(),
		decoder[BackupTarget](parseBackupTarget).option(),
		decoder[Secret](parseSecret).option(),
		decoder[ProviderURL](parseProviderURL).option(),
		decoder[Host](parseHost).option(),
		decoder[HostPort](parseHostPort).option(),
		decoder[NodeID](parseNodeID).option(),
		decoder[Collection](parseCollection).option(),
		decoder[Endpoints](ParseEndpoints).option(),
		decoder[results.Format](parseFormat).option(),
		decoder[AdvertisedURLs](parseURLs).option(),
		decoder[Origins](parseOrigins).option(),
		decoder[Holder](parseHolder).option(),
		decoder[Members](parseMembers).option(),
		decoder[Peers](parsePeers).option(),
		decoder[LogLevel](parseLogLevel).option(),
		decoder[LogFormat](parseLogFormat).option(),
		kong.TypeMapper(reflect.TypeFor[CollectorURL](), kong.MapperFunc(decodeCollectorURL)),
		decoder[Headers](parseHeaders).option(),
		decoder[Pattern](parsePattern).option(),
		decoder[access.Rule](parseRule).option(),
	}
}

const tracesPath = "/v1/traces"

// decodeCollectorURL parses the URL of the trace collector. OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is used
// unchanged. OTEL_EXPORTER_OTLP_ENDPOINT and the flag are base URLs, so tracesPath is appended unless they
// already end in it.
func decodeCollectorURL(ctx *kong.DecodeContext, target reflect.Value) error {
	from, _ := ctx.Scan.Peek().Value.(fromEnvironment)
	return decoder[CollectorURL](func(text string, _ *kong.Tag) (CollectorURL, error) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
			return "", fmt.Errorf("%s is not http://HOST:PORT or https://HOST:PORT", Quote(text))
		}
		if from.variable != "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT" && !strings.HasSuffix(u.Path, tracesPath) {
			u = u.JoinPath(tracesPath)
		}
		return CollectorURL(u.String()), nil
	}).Decode(ctx, target)
}

func parseProviderURL(text string, _ *kong.Tag) (ProviderURL, error) {
	switch u, err := url.Parse(text); {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return "", errors.New("is not a URL such as http://localhost:11434/v1") // The text may contain a password.
	case u.User != nil:
		return "", errors.New("must not contain a user or a password; the key belongs in EMBED_API_KEY")
	case path.Base(u.Path) == "embeddings":
		return "", errors.New("must not end in /embeddings, which the node adds")
	}
	return ProviderURL(text), nil
}

// Integer is a setting that may be negative.
type Integer int

func parseInteger(text string, _ *kong.Tag) (Integer, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not an integer", text)
	}
	return Integer(n), nil
}

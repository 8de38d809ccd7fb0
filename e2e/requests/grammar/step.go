package grammar

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

// Step is one line: a request, or a command of the test such as `twin restart`. A request is
//
//	[COUNT*] BEARER METHOD PATH [@Header:value ...] [BODY]
//
// Text can be repeated: «3:ab» is ababab, and «3,k§» is k0,k1,k2. The character after the count
// is the separator, or a colon for none. $serial is the number of the request, and $transaction,
// $baton and $next are the latest response fields with these names, and $step is the latest Kiss-Step.
// ␀, ␊ and ␦ stand for NUL, a line feed and a byte that is not UTF-8.
type Step string

const nul, newline, notUTF8 = "␀", "␊", "␦"

// maxBytes is the size at which a repetition is cut off. It is larger than a node's limit for a request
// body.
const maxBytes = 17 << 20

var (
	requestStep = regexp.MustCompile(`^(?:(\d+)\* )?(\w+) ([A-Z]+) (\S+)((?: @\S+)*) ?(.*)$`)
	symbols     = strings.NewReplacer(nul, "\x00", newline, "\n", notUTF8, "\xff")
)

// Steps splits text into steps, skipping empty lines and lines that begin with #.
func Steps(text string) []Step {
	var steps []Step
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			steps = append(steps, Step(line))
		}
	}
	return steps
}

// Times returns how often the step's request is sent. It returns 0 if the step is a command.
func (s Step) Times() int {
	parts := requestStep.FindStringSubmatch(string(s))
	if parts == nil {
		return 0
	}
	return max(atoi(parts[1]), 1)
}

// Request is the request of a Step, with all variables and repetitions expanded.
type Request struct {
	Bearer, Method, Path string
	Header               http.Header
	Body                 string
}

// HTTP returns the request for the node at base.
func (r *Request) HTTP(ctx context.Context, base, token string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, base+r.Path, strings.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if r.Body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, values := range r.Header {
		req.Header[name] = values
	}
	return req, nil
}

// Session holds the values from earlier responses that later requests refer to. The zero value is ready to
// use.
type Session struct {
	step   string // the latest Kiss-Step
	Serial int    // the number of the latest request
	latest struct{ Transaction, Baton, Next string }
}

// Request expands step into a request. The step must not be a command.
func (s *Session) Request(step Step) *Request {
	s.Serial++
	variables := strings.NewReplacer("$serial", strconv.Itoa(s.Serial),
		"$transaction", s.latest.Transaction, "$baton", s.latest.Baton, "$next", s.latest.Next,
		"$step", cmp.Or(s.step, "0-0-1"))
	parts := requestStep.FindStringSubmatch(variables.Replace(string(step)))
	r := &Request{Bearer: parts[2], Method: parts[3], Path: expand(parts[4]), Header: http.Header{}}
	r.Body = expand(parts[6])
	for _, header := range strings.Fields(parts[5]) {
		name, value, _ := strings.Cut(header[1:], ":")
		r.Header.Set(name, expand(value))
	}
	return r
}

// Observe updates the session's variables from a response.
func (s *Session) Observe(header http.Header, body []byte) {
	s.step = cmp.Or(header.Get("Kiss-Step"), s.step)
	// The error is ignored, because most responses contain none of the variables.
	_ = json.Unmarshal(body, &s.latest)
}

// expand replaces the repetitions, the inner ones first, and then the symbols.
func expand(text string) string {
	for {
		start := strings.LastIndex(text, "«")
		if start < 0 {
			return symbols.Replace(text)
		}
		repetition, rest, _ := strings.Cut(text[start+len("«"):], "»")
		text = text[:start] + repeat(repetition) + rest
	}
}

func repeat(repetition string) string {
	rest := strings.TrimLeft(repetition, "0123456789")
	if rest == "" {
		return ""
	}
	count, separator, item := atoi(strings.TrimSuffix(repetition, rest)), strings.Trim(rest[:1], ":"), rest[1:]
	var text strings.Builder
	for i := 0; i < count && text.Len() < maxBytes; i++ {
		if i > 0 {
			text.WriteString(separator)
		}
		if strings.Contains(item, "§") {
			text.WriteString(strings.ReplaceAll(item, "§", strconv.Itoa(i)))
		} else {
			text.WriteString(item)
		}
	}
	return text.String()
}

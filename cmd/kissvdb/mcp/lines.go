package mcp

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

// lines joins two streams that have a message on each line. It answers invalid lines itself, as JSON-RPC requires,
// because the SDK would end the session at the first of them.
type lines struct {
	in      *bufio.Scanner
	unread  bytes.Buffer // the rest of the last valid line
	batched sync.Map     // holds the ids of the requests that have come in a batch, until the connection has read them

	writing sync.Mutex
	out     io.Writer
}

func newLines(in io.Reader, out io.Writer) *lines {
	l := &lines{in: bufio.NewScanner(in), out: out}
	l.in.Buffer(nil, sdk.DefaultMaxLineLength)
	return l
}

// Read returns only the valid lines, without the white space around them.
func (l *lines) Read(p []byte) (int, error) {
	for l.unread.Len() == 0 {
		if !l.in.Scan() {
			return 0, cmp.Or(l.in.Err(), io.EOF)
		}
		if err := l.receive(bytes.Trim(l.in.Bytes(), " \t\r\ufeff")); err != nil {
			return 0, err
		}
	}
	return l.unread.Read(p)
}

func (l *lines) receive(line []byte) error {
	switch {
	case len(line) == 0:
		return nil
	case !json.Valid(line):
		return l.refuse(jsonrpc.CodeParseError, "the line is not valid JSON")
	case slices.ContainsFunc(messagesIn(line), isMalformed):
		return l.refuse(jsonrpc.CodeInvalidRequest, "the line is not a message of JSON-RPC 2.0")
	}
	if line[0] == '[' {
		l.rememberBatch(line)
	}
	l.unread.Write(line)
	return l.unread.WriteByte('\n')
}

func (l *lines) rememberBatch(line []byte) {
	for _, encoded := range messagesIn(line) {
		message, _ := jsonrpc.DecodeMessage(encoded) // The caller has checked it.
		if request, ok := message.(*jsonrpc.Request); ok && request.IsCall() {
			l.batched.Store(request.ID, true)
		}
	}
}

// messagesIn returns the elements of a batch, or else the line itself.
func messagesIn(line []byte) (batch []json.RawMessage) {
	if json.Unmarshal(line, &batch) != nil || len(batch) == 0 {
		return []json.RawMessage{line}
	}
	return batch
}

func isMalformed(message json.RawMessage) bool {
	_, err := jsonrpc.DecodeMessage(message)
	return err != nil
}

func (l *lines) refuse(code int, message string) error {
	_, err := fmt.Fprintf(l, `{"jsonrpc":"2.0","id":null,"error":{"code":%d,"message":%q}}`+"\n", code, message)
	return err
}

// Write sends a whole line. It is safe for concurrent use.
func (l *lines) Write(line []byte) (int, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.out.Write(line)
}

// Close leaves the streams open.
func (*lines) Close() error { return nil }

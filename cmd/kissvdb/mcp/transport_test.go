package mcp

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
)

const ping = `{"jsonrpc":"2.0","id":1,"method":"ping"}`

func TestInvalidLinesDoNotEndTheSession(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"hello": "-32700", `{"jsonrpc":`: "-32700", ping + ping: "-32700",
		"{}": "-32600", "[]": "-32600", "[1]": "-32600", "null": "-32600", `{"id":2,"method":"ping"}`: "-32600",
		`[{"jsonrpc":"2.0","id":2,"method":"ping"}]`: `"id":2,"result":{}}]`,
	} {
		var out strings.Builder
		err := new(Server).Serve(t.Context(), strings.NewReader("\ufeff"+line+"\n\n"+ping+" \r\n"), &out)
		got := out.String()
		if err != nil || strings.Count(got, "\n") != 2 || !strings.Contains(got, want) || !strings.Contains(got, `"id":1,"result"`) {
			t.Errorf("%s: %v, %s", line, err, got)
		}
	}
}

func TestEndOfInputWaitsForASlowCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		conn, err := transport{newLines(strings.NewReader(ping), &out)}.Connect(t.Context())
		must(t, err)
		request, err := conn.Read(t.Context())
		must(t, err)
		time.AfterFunc(callTimeout, func() {
			_ = conn.Write(context.Background(), &jsonrpc.Response{ID: request.(*jsonrpc.Request).ID})
		})
		if _, err := conn.Read(t.Context()); !errors.Is(err, io.EOF) || out.Len() == 0 {
			t.Errorf("the input has ended with %v after the output %q", err, out.String())
		}
	})
}

func TestCanceledCallIsNotAnswered(t *testing.T) {
	t.Parallel()
	server := connect(t, startNode(t), apiKey, false).server
	const (
		hello   = `{"jsonrpc":"2.0","id":0,"method":"initialize","params":{"protocolVersion":"2025-03-26"}}`
		endless = `{"jsonrpc":"2.0","id":ID,"method":"tools/call","params":{"name":"query","arguments":` +
			`{"sql":"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"}}}`
		cancel = `{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":ID}}`
	)
	serve := func(id string, requests ...string) string {
		var out strings.Builder
		in := strings.ReplaceAll(strings.Join(requests, "\n"), "ID", id)
		must(t, server.Serve(t.Context(), strings.NewReader(in), &out))
		return out.String()
	}
	for _, id := range []string{`7`, `"seven"`} {
		if got := serve(id, hello, endless, cancel, ping); strings.Contains(got, `"id":`+id) || !strings.Contains(got, `"id":1,`) {
			t.Errorf("the responses are %s", got)
		}
	}
	if got := serve(`7`, hello, "["+endless+","+ping+"]", cancel); !strings.Contains(got, `"id":1,`) {
		t.Errorf("the rest of the batch is not answered: %s", got)
	}
}

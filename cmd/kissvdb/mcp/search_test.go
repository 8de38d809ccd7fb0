package mcp

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

func TestAsk(t *testing.T) {
	t.Parallel()
	provider := embeddingtest.New(64)
	a := connect(t, startWithProvider(t, provider), apiKey, true)
	a.call("put", `{"collection":"c","id":"1","doc":{"title":"Pumps","body":"Close the door.\n\nPaint the door."}}`)
	a.embed("c", client.Embedding{TitleField: "title", PassageBytes: 20})
	a.call("describe", `{"collection":"c"}`, `"title_field":"title"`)
	a.call("ask", `{"collection":"c","text":"door"}`, "Close the door.", "Paint the door.", `"similarity":0.`)
	if text := a.call("ask", `{"collection":"c","text":"door","per_document":1}`); strings.Count(text, `"passage"`) != 1 {
		t.Errorf("the document has several hits: %s", text)
	}
	a.call("ask", `{"collection":"c","text":"door","language":"klingon"}`, `"error":"invalid_argument"`)

	provider.Fail(embeddingtest.Faults{Status: http.StatusUnauthorized})
	a.call("ask", `{"collection":"c","text":"painted"}`, `"hits":[]`)
	text := a.call("ask", `{"collection":"c","text":"painted","language":"english"}`, "Paint the door.", `"semantic":false`)
	if strings.Contains(text, "similarity") {
		t.Errorf("a hit by words has a similarity: %s", text)
	}
}

func TestAskWithTextWeight(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	a.putBody(1, "Close the door.")
	a.putBody(2, "Oil it.")
	a.embed("c", client.Embedding{})
	a.call("ask", `{"collection":"c","text":"Oil it.","text_weight":0}`, `"score":2,`)
	a.call("ask", `{"collection":"c","text":"Oil it.","text_weight":0.0,"offset":0,"limit":null}`, `"score":2,`)
	a.call("ask", `{"collection":"c","text":"closing","text_weight":1,"language":"none","limit":1}`, `"score":0,`)
	a.call("ask", `{"collection":"c","text":"door","text_weight":2}`, `"error":"invalid_argument"`, "a number from 0 to 1")
}

// TestAskOnOldCluster puts a proxy before the node, which refuses a language and a weight as a node of 0.8.0 does.
func TestAskOnOldCluster(t *testing.T) {
	t.Parallel()
	target, err := url.Parse(startNode(t))
	must(t, err)
	node := httputil.NewSingleHostReverseProxy(target)
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		unknown := regexp.MustCompile(`language|text_weight`).Find(body)
		if r.Body = io.NopCloser(bytes.NewReader(body)); unknown == nil {
			node.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprintf(w, `{"error":"invalid_argument","message":"unknown member \"%s\"; the nearest known one is \"limit\""}`, unknown)
	}))
	t.Cleanup(old.Close)
	a := connect(t, old.URL, apiKey, true)
	a.putBody(1, "Close the door.")
	a.embed("c", client.Embedding{})
	a.call("ask", `{"collection":"c","text":"door","language":"english"}`, "Close the door.", "The language was ignored")
	a.call("ask", `{"collection":"c","text":"door","language":"english","text_weight":0}`,
		"Close the door.", "The language was ignored", "The text_weight was ignored")
}

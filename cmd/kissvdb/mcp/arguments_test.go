package mcp

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

var blanks = []string{`null`, `""`, `[]`, `{}`, `false`, `0`, `0.0`, `[ ]`}

func TestEverySchemaHasAType(t *testing.T) {
	var check func(name string, s *schema)
	check = func(name string, s *schema) {
		if s == nil || (s.Type == "") == (len(s.AnyOf) == 0) {
			t.Fatalf("%s has no type", name)
		}
		for _, alternative := range s.AnyOf {
			check(name, alternative)
		}
		if s.Type == "array" {
			check("an item of "+name, s.Items)
		}
	}
	for _, tool := range (&Server{Write: true}).tools() {
		for name, property := range tool.declaration().InputSchema.(*schema).Properties {
			check(name+" of "+tool.name, property)
		}
	}
}

// filled adds the blank to args for each optional argument of the tool that is missing.
func (a agent) filled(name, args, blank string) string {
	var members map[string]json.RawMessage
	must(a.t, json.Unmarshal([]byte(args), &members))
	for _, tool := range a.server.tools() {
		for _, optional := range tool.optional {
			if tool.name == name && members[optional] == nil {
				members[optional] = json.RawMessage(blank)
			}
		}
	}
	text, err := marshal(members)
	must(a.t, err)
	return string(text)
}

func TestBlanksAreAbsent(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	a.call("put", `{"collection":"c","id":"1","doc":{"body":"Close the door."}}`)
	a.call("put", `{"key":"k","value":1}`)
	a.embed("c", client.Embedding{})
	for _, test := range [][2]string{
		{"describe", `{}`}, {"describe", `{"collection":"c"}`},
		{"get", `{"key":"k"}`}, {"get", `{"collection":"c","id":"1"}`},
		{"find", `{"collection":"c"}`}, {"find", `{"prefix":"k"}`}, {"find", `{"prefix":""}`},
		{"search", `{"collection":"c","text":"door"}`}, {"ask", `{"collection":"c","text":"door"}`},
		{"query", `{"sql":"SELECT 1"}`}, {"execute", `{"sql":"DROP TABLE IF EXISTS t"}`},
	} {
		want := a.call(test[0], test[1])
		for _, blank := range blanks {
			a.call(test[0], a.filled(test[0], test[1], blank), want)
		}
	}
	a.call("find", `{"prefix":"k","sort":[""],"fields":[""]}`, `"key":"k"`)
	for _, blank := range blanks {
		for item, content := range map[string]string{`"key":"new"`: `"value":7`, `"collection":"d","id":"1"`: `"doc":{"n":7}`} {
			a.call("put", a.filled("put", "{"+item+","+content+"}", blank))
			a.call("get", "{"+item+"}", content)
			if blank[0] == '0' {
				a.call("delete", a.filled("delete", "{"+item+"}", blank), `"error":"revision_mismatch"`)
				a.call("delete", "{"+item+"}", `"deleted":true`)
			} else {
				a.call("delete", a.filled("delete", "{"+item+"}", blank), `"deleted":true`)
			}
		}
	}
}

func TestPutStoresWhatItIsGiven(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	for _, value := range []string{`null`, `""`, `[]`, `{}`, `false`, `0`, `5.0`, `1e-999`, `"{\"n\":1}"`, `"7"`, `[[[[[1]]]]]`} {
		a.call("put", `{"key":"k","collection":"","id":"","doc":{},"value":`+value+`}`)
		a.call("get", `{"key":"k"}`, `"value":`+value+`}`)
	}
	a.call("put", `{"key":"","collection":"c","id":"1","doc":{},"value":""}`)
	a.call("get", `{"collection":"c","id":"1"}`, `"doc":{}`)
}

func TestRevisionZeroOnlyCreates(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	a.call("put", `{"key":"k","value":1}`)
	for _, blank := range blanks {
		var wanted []string
		if blank[0] == '0' {
			wanted = []string{`"error":"revision_mismatch"`, "Give the revision that get returns"}
		}
		a.call("put", a.filled("put", `{"key":"k","value":2}`, blank), wanted...)
	}
}

func TestIntegersInAnyForm(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	for id := range 3 {
		a.call("put", fmt.Sprintf(`{"collection":"c","id":"%d","doc":{}}`, id))
	}
	a.call("find", `{"collection":"c","limit":1.0,"offset":1e0}`, `"id":"1"`, `"next_offset":2`)
	a.call("put", `{"collection":"c","id":"1","doc":{},"if_revision":1.0}`, `"revision":2`)
	a.call("delete", `{"collection":"c","id":"1","if_revision":1.0}`, `"error":"revision_mismatch"`)
}

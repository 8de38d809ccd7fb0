package membership

import (
	"encoding/json"
	"testing"
)

// TestMessages pins the JSON that nodes of different releases exchange.
func TestMessages(t *testing.T) {
	const start, removed = `{"boot":1,"nonce":2}`, `{"n3":{"index":3,"address":"c:1"}}`
	const news = `"cluster":"c","joined":true,"rulings":{"n2":{"index":4,"vote":1}},"format":14,"founders_format":13`
	for text, message := range map[string]any{
		`{"start":` + start + `,"address":"a:1","empty":true,"blank":true,"seen":{"n2":` + start + `},"founding":"f","removed":` + removed + `}`: &hello{},

		`{"start":` + start + `,"empty":true,"holds":true,"member":true,"behind":true,"twin":true,"lost":true,` +
			`"time":{"wall":1,"store":2,"after":3,"sure":true},"blank":true,"founding":"f","removed":` + removed + `}`: &helloReply{},

		`{"member":{"ID":"n1","Address":"a:1"},"voter":true,"fresh":true,"applied":1,"start":` + start + `,"info":"eA==","again":true}`: &joinRequest{},

		`{"leader":{"ID":"n1","Address":"a:1"},"done":true,"cluster":"c","boot":1,"index":2,"term":3}`: &joinReply{},
		`{"start":` + start + `,"address":"a:1","empty":false,"seen":null,` + news + `,"probe":true}`:  &hello{},

		`{"start":` + start + `,"empty":false,"holds":false,"member":false,"behind":false,"twin":false,"time":null,` + news +
			`,"restored":true,"holders":[{"node":"n4","address":"d:1","cluster":"d","age":1}],"recorded":"a:1","copy":"b:1"}`: &helloReply{},

		`{"op":"add","member":{"ID":"n1","Address":"a:1"},"voter":true}`:           &adminRequest{},
		`{"role":"leader","applied":1,"info":"eA==","snapshot":2,"complete":true}`: &info{},
	} {
		if err := json.Unmarshal([]byte(text), message); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(message); err != nil || string(again) != text {
			t.Errorf("%T is\n%s, want\n%s (%v)", message, again, text, err)
		}
	}
}

package mcp

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// arguments holds the arguments of a call of any tool. Numbers within them keep all their digits.
type arguments struct {
	Collection, ID, Key, Prefix string
	Doc, Value                  json.RawMessage
	IfRevision                  uint64

	Text, Language             string
	TextWeight                 *float64
	Filter                     client.Filter
	Sort, Fields               []string
	Limit, Offset, PerDocument int

	SQL    string
	Params []any

	// blank holds the JSON text of the optional arguments that were given as blanks. Some applications fill in every
	// argument, so a blank leaves its field unset. A tool looks here where a blank also has a meaning of its own.
	blank map[string]json.RawMessage
}

// declare returns all arguments by name, bound to the fields of a.
func (a *arguments) declare() map[string]argument {
	return map[string]argument{
		"collection": text(&a.Collection, "The name of a collection of documents."),
		"id":         text(&a.ID, "The id of a document."),
		"key":        text(&a.Key, "A key, instead of collection and id."),
		"prefix":     text(&a.Prefix, "The beginning of the keys to list, instead of a collection. It may be empty."),
		"doc":        object(&a.Doc, "The document."),
		"value":      anyJSON(&a.Value, "The value of the key. Give an object, an array or a number as such, not in a string."),
		"if_revision": integer(&a.IfRevision, 1<<53,
			"Write only if this is the current revision. 0 means that the item must not exist."),
		"text":     text(&a.Text, "The words or the question."),
		"language": text(&a.Language, "A language such as english, to match other forms of the words, or none."),
		"text_weight": fraction(&a.TextWeight, "The share of the words in the ranking, by default 0.5. "+
			"Lower it if the documents put the question in other words, but not for names or codes. 0 ranks by meaning alone."),
		"filter": object(&a.Filter, `Conditions such as {"address.city":"Oslo","age":{"$gte":18}}. `+
			"The operators are $eq, $ne, $gt, $gte, $lt, $lte, $in, $nin, $exists, $and, $or and $not, "+
			"and $contains and $elemMatch for the elements of arrays. $id is the id."),
		"sort":         texts(&a.Sort, `The fields to sort by. A leading minus reverses the order, as in ["-total","name"].`),
		"fields":       texts(&a.Fields, "The fields of the documents to return."),
		"limit":        integer(&a.Limit, 10_000, "The maximum number of results."),
		"offset":       integer(&a.Offset, 1e9, "Where to continue: the next_offset of the previous result."),
		"per_document": integer(&a.PerDocument, 100, "The maximum number of passages from one document; by default any number."),
		"sql":          text(&a.SQL, "The statement, or CALL and the name of a statement that describe lists."),
		"params":       parameters(&a.Params, "The parameters: an array for ?, or an object for :name."),
	}
}

// parse decodes the arguments of a call. It refuses unknown arguments, so that a misspelled filter or condition is not
// ignored.
func (t *tool) parse(encoded []byte) (*arguments, error) {
	var members map[string]json.RawMessage
	if len(encoded) > 0 && json.Unmarshal(encoded, &members) != nil {
		return nil, errArguments("the arguments must be an object")
	}
	a := &arguments{blank: map[string]json.RawMessage{}}
	declared, known := a.declare(), slices.Concat(t.required, t.optional)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch value := members[name]; {
		case !slices.Contains(known, name):
			return nil, errArguments("%s has no argument %.100q; it takes %s", t.name, name, strings.Join(known, ", "))
		case slices.Contains(t.optional, name) && isBlank(value):
			a.blank[name] = value
		case !declared[name].set(value):
			return nil, errArguments("%s must be %s, not %.100s", name, declared[name].kind, value)
		}
	}
	for _, name := range t.required {
		if members[name] == nil {
			return nil, errArguments("%s needs the argument %s", t.name, name)
		}
	}
	return a, nil
}

// isBlank reports whether a JSON value is null, false, 0, or an empty string, array or object.
func isBlank(encoded json.RawMessage) bool {
	var value any
	if json.Unmarshal(encoded, &value) != nil {
		return false
	}
	switch value := value.(type) {
	case []any:
		return len(value) == 0
	case map[string]any:
		return len(value) == 0
	}
	return value == nil || value == false || value == 0.0 || value == ""
}

// givenAsZero reports whether an optional argument was given as the number 0.
func (a *arguments) givenAsZero(name string) bool { return bytes.ContainsRune(a.blank[name], '0') }

// checkItem returns an error unless the arguments name either a key or a document.
func (a *arguments) checkItem() error {
	isKey := a.Key != "" && a.Collection == "" && a.ID == ""
	isDocument := a.Key == "" && a.Collection != "" && a.ID != ""
	if !isKey && !isDocument {
		return errArguments("give either key, or collection and id")
	}
	return nil
}

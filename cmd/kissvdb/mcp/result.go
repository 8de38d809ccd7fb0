package mcp

import (
	"bytes"
	"encoding/json"
	"strings"
)

// maxResult limits the size of a result within its message. Some applications refuse larger results. The rest of 40 KB
// is left for the message itself.
const maxResult = 39_000

const noteShortened = "Long strings were cut at …, and long arrays and objects lack their end. Do not write these values back."

// A result is the JSON object that a tool returns.
type result map[string]any

// addNote adds sentences, if there are any, to the note of r.
func (r result) addNote(note string) {
	if earlier, _ := r["note"].(string); note != "" {
		r["note"] = strings.TrimSpace(earlier + " " + note)
	}
}

// markCut says that something is missing from r. The note must say how to get it.
func (r result) markCut(note string) {
	r["truncated"] = true
	r.addNote(note)
}

// encode returns r as JSON of at most maxResult bytes. The tools keep their data within that size, so encode shortens
// only what they do not control, such as messages and the names of columns.
func (r result) encode() ([]byte, error) {
	text, err := marshal(r)
	if err != nil || sizeInMessage(text) <= maxResult {
		return text, err
	}
	r.markCut(noteShortened)
	return fit(r, maxResult, nil)
}

// marshal is like json.Marshal, but does not escape the characters of HTML.
func marshal(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(text.Bytes()), err
}

// sizeInMessage returns the size of text as a JSON string, which is how a message carries it.
func sizeInMessage(text []byte) int {
	quoted, _ := json.Marshal(string(text)) // Encoding a string cannot fail.
	return len(quoted)
}

// sizeOf returns the size of a value within a message.
func sizeOf(value any) int {
	text, _ := marshal(value) // If it fails, so does encode.
	return sizeInMessage(text)
}

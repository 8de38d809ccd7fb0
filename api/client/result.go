package client

import (
	"encoding/json"
	"fmt"
)

// eachResult calls decode with the result of each operation of a write, in order. It
// returns an error if the number of results is wrong.
func eachResult(results []json.RawMessage, operations int, decode func(i int, result json.RawMessage) error) error {
	if len(results) != operations {
		return fmt.Errorf("%w: %d operations have %d results", ErrUnknownOutcome, operations, len(results))
	}
	for i, result := range results {
		if err := decode(i, result); err != nil {
			return fmt.Errorf("%w: result %d: %w", ErrUnknownOutcome, i, err)
		}
	}
	return nil
}

// resultError returns the error of one operation of a batch, or nil if it succeeded.
func resultError(result json.RawMessage) error {
	var part struct {
		Status string
		Error  struct {
			Error   Code
			Message string
		}
	}
	if err := json.Unmarshal(result, &part); err != nil {
		return err
	}
	if part.Status != "error" {
		return nil
	}
	return &Error{Code: part.Error.Error, Message: part.Error.Message, Operation: -1}
}

package wire

import (
	"fmt"
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Limit is an inclusive maximum.
type Limit struct {
	Max int
	// Setting is the name of the setting that configures the limit. It is empty if the limit is a constant.
	Setting string
}

// String returns the last part of an error message about the limit.
func (l Limit) String() string {
	if l.Setting == "" {
		return fmt.Sprintf("at most %d are allowed", l.Max)
	}
	return fmt.Sprintf("at most %d are allowed (%s)", l.Max, l.Setting)
}

// CheckLength returns an error if a text of n bytes exceeds the limit.
func (l Limit) CheckLength(what string, n int) error {
	if n > l.Max {
		return fault.New(fault.InvalidArgument, "%s too long: %d bytes, %s", what, n, l)
	}
	return nil
}

// CheckSize returns an error if a value in compact JSON exceeds the limit.
func (l Limit) CheckSize(what string, compact []byte) error {
	if len(compact) > l.Max {
		return fault.New(fault.PayloadTooLarge, "%s too large: %d bytes of compact JSON, %s", what, len(compact), l)
	}
	return nil
}

// Unprocessable returns the error for valid JSON that has the wrong shape.
func Unprocessable(format string, args ...any) error {
	return fault.New(fault.Unprocessable, format, args...)
}

// Clip shortens a part of a request for an error message.
func Clip[T ~string | ~[]byte](text T) string {
	const maxLen = 120
	if len(text) <= maxLen {
		return string(text)
	}
	return strings.ToValidUTF8(string(text[:maxLen]), "") + "..."
}

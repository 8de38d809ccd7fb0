// Package usage defines the error for an invalid argument, flag or environment variable. A command that fails with
// this error exits with the code 2.
package usage

import "fmt"

// An Error reports an invalid command line or environment. Its text is one line.
type Error struct {
	// Subject names the argument, flag or variable. It is empty if Reason is a complete message.
	Subject string
	Reason  string
}

// Error implements error.
func (e *Error) Error() string {
	if e.Subject == "" {
		return e.Reason
	}
	return e.Subject + ": " + e.Reason
}

// Invalid returns an *Error.
func Invalid(subject, reason string) error { return &Error{subject, reason} }

// Invalidf returns an *Error whose reason is formatted as by fmt.Sprintf.
func Invalidf(subject, format string, args ...any) error {
	return Invalid(subject, fmt.Sprintf(format, args...))
}

package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// Add adds a number to the integer stored under a key.
type Add struct {
	Key string         `arg:"" help:"The key."`
	By  integer        `arg:"" optional:"" default:"1" help:"What to add; 1 by default. Write -- before a negative number."`
	Min *integer       `placeholder:"N" help:"Fail if the sum is less than this."`
	Max *integer       `placeholder:"N" help:"Fail if the sum is greater than this."`
	TTL *time.Duration `name:"ttl" placeholder:"DURATION" help:"If this creates the key, delete it after this time."`
}

// integer is a decimal argument with the whole range of an int64.
type integer int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (i *integer) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return fmt.Errorf("%q is not a 64-bit integer", text)
	}
	*i = integer(n)
	return nil
}

// Help returns the long text of --help.
func (*Add) Help() string {
	return "Prints the sum. A key that does not exist counts as 0. Examples:\n\n" +
		"  kissvdb add visits\n" +
		"  kissvdb add stock --min 0 -- -3"
}

// Run adds to the counter and prints the sum.
func (c *Add) Run(ctx context.Context, s *Session) error {
	var options []client.AddOption
	if c.Min != nil {
		options = append(options, client.Min(int64(*c.Min)))
	}
	if c.Max != nil {
		options = append(options, client.Max(int64(*c.Max)))
	}
	if c.TTL != nil {
		options = append(options, client.InitialTTL(*c.TTL))
	}
	sum, err := s.Add(ctx, c.Key, int64(c.By), options...)
	if err != nil {
		return err
	}
	value := json.RawMessage(strconv.FormatInt(sum.Value, 10))
	return s.Out.Value(item{sum.Key, value, sum.Revision, millis(sum.Expires)}, value)
}

// Touch changes the expiry of a key.
type Touch struct {
	Key string        `arg:"" help:"The key; doc:COLLECTION:ID for a document."`
	TTL time.Duration `name:"ttl" required:"" placeholder:"DURATION" help:"Delete it after this time, such as 90s, 12h or 7d."`
	Condition
}

// Help returns the long text of --help.
func (*Touch) Help() string {
	return "The value and the revision stay the same. Example:\n\n  kissvdb touch session:42 --ttl 30m"
}

// Run sets the key's new TTL and prints when the key expires.
func (c *Touch) Run(ctx context.Context, s *Session) error {
	touched, err := s.Touch(ctx, c.Key, c.TTL, c.revisions()...)
	if err != nil {
		return err
	}
	return s.Out.Note(itemJSON(touched), "%s: expires %s", c.Key, s.formatTime(touched.Expires))
}

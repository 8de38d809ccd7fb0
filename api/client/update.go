package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Update atomically replaces the value of key with the result of the change callback. It reads the key,
// calls the callback, and writes the result on condition that the revision is unchanged. After a conflict
// it starts again, so the callback may run more than once. If the key does not exist, the callback receives
// an Item with revision 0. If the callback returns an error, Update returns it.
//
// The key keeps its expiry unless options includes a [TTL]. If the callback decodes a long number to a
// float64 and leaves it unmodified, the number is written back with all its original digits.
func (c *Client) Update(
	ctx context.Context, key string, change func(old Item) (any, error), options ...PutOption,
) (Item, error) {
	c = c.KeepUser()
	read := func() (Item, error) { return c.Get(ctx, key) }
	return update(c, read, change, options, func(c *Client, value any, options ...PutOption) (Item, error) {
		return c.Put(ctx, key, value, options...)
	})
}

// Update atomically replaces a document with the result of the change callback, as [Client.Update] does for
// a key. If the document does not exist, the callback receives a Document with revision 0.
func (d Documents) Update(
	ctx context.Context, id string, change func(old Document) (any, error), options ...PutOption,
) (Document, error) {
	d.client = d.client.KeepUser()
	read := func() (Item, error) {
		// Nodes of version 0.2 report a document's expiry only if the document is read as a key.
		item, err := d.client.Get(ctx, documentKey(d.name, id))
		if !errors.Is(err, ErrInvalidArgument) { // ErrInvalidArgument means that the key exceeds MAX_KEY_LEN.
			return item, err
		}
		doc, err := d.Get(ctx, id)
		return Item{Value: doc.Doc, Revision: doc.Revision, Expires: doc.Expires}, err
	}
	changeItem := func(old Item) (any, error) {
		if old.Revision == 0 {
			return change(Document{})
		}
		return change(Document{ID: id, Revision: old.Revision, Doc: old.Value, Expires: old.Expires})
	}
	put := func(c *Client, doc any, options ...PutOption) (Document, error) {
		return c.Documents(d.name).Put(ctx, id, doc, options...)
	}
	return update(d.client, read, changeItem, options, put)
}

// A writer uses the given client to store the new value that an Update callback has returned.
type writer[T any] func(c *Client, value any, options ...PutOption) (T, error)

// update repeats a read-modify-write cycle until its conditional write succeeds.
func update[T any](
	c *Client, read func() (Item, error), change func(Item) (any, error), options []PutOption, write writer[T],
) (T, error) {
	var none T
	for {
		old, err := read()
		if err != nil && !errors.Is(err, ErrNotFound) {
			return none, err
		}
		value, err := change(old)
		if err != nil {
			return none, err
		}
		if value, err = restoreNumbers(old.Value, value); err != nil {
			return none, err
		}
		if written, err := replace(c, old, value, options, write); !errors.Is(err, ErrRevisionMismatch) {
			return written, err
		}
	}
}

// replace writes value on condition that the item is still at old's revision. If some
// node does not support keep_ttl yet, it preserves the expiry by writing the remaining
// time as a TTL.
func replace[T any](c *Client, old Item, value any, options []PutOption, write writer[T]) (T, error) {
	options = slices.DeleteFunc(slices.Clone(options), func(o PutOption) bool { return o == KeepTTL() })
	options = append(options, IfRevision(old.Revision))
	if old.Expires.IsZero() || newPut("", nil, options).TTL != nil {
		return write(c, value, options...)
	}
	tentative := *c
	tentative.tentative = true
	written, err := write(&tentative, value, append(options, KeepTTL())...)
	var refused *Error
	if errors.Is(err, ErrUnknownOutcome) || !errors.As(err, &refused) ||
		(refused.Code != ErrInvalidArgument && refused.Code != ErrOverloaded) {
		return written, err
	}
	now := time.Now()
	// The remaining TTL must be computed by the node's clock. The Date header gives the node's time only in
	// whole seconds, so use the instant within that second that is closest to the local time.
	if !refused.date.IsZero() {
		now = refused.date.Add(min(max(now.Sub(refused.date), 0), time.Second))
	}
	return write(c, value, append(options, TTL(old.Expires.Sub(now)))...)
}

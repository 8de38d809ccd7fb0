package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Update reads a key, calls change to compute the new value, and writes it. If another
// client has changed the key meanwhile, it starts again. If the key does not exist,
// change gets an Item with revision 0. An error of change ends the update.
//
// The key keeps its expiry unless options has a TTL. A number that change has decoded to
// a float64 and not modified keeps all its digits.
func (c *Client) Update(ctx context.Context, key string, change func(old Item) (any, error), options ...PutOption) (Item, error) {
	read := func() (Item, error) { return c.Get(ctx, key) }
	return update(c, read, change, options, func(c *Client, value any, options ...PutOption) (Item, error) {
		return c.Put(ctx, key, value, options...)
	})
}

// Update reads a document, calls change to compute the new one, and writes it, as
// [Client.Update] does with a key. If there is none, change gets a Document with revision 0.
func (d Documents) Update(ctx context.Context, id string, change func(old Document) (any, error), options ...PutOption) (Document, error) {
	read := func() (Item, error) {
		// Nodes of version 0.2 report the expiry of a document only for its key.
		item, err := d.client.Get(ctx, "doc:"+d.name+":"+id)
		if !errors.Is(err, ErrInvalidArgument) { // longer than MAX_KEY_LEN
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
	return update(d.client, read, changeItem, options, func(c *Client, doc any, options ...PutOption) (Document, error) {
		return c.Documents(d.name).Put(ctx, id, doc, options...)
	})
}

// writer writes the result of an update with a client.
type writer[T any] func(c *Client, value any, options ...PutOption) (T, error)

// update repeats a read, a change and a conditional write until the condition holds.
func update[T any](c *Client, read func() (Item, error), change func(Item) (any, error), options []PutOption, write writer[T]) (T, error) {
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

// replace writes value if the item is still old. While a node of the cluster does not
// support keep_ttl, it keeps the expiry by writing the remaining time.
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
	if errors.Is(err, ErrUnknownOutcome) || !errors.As(err, &refused) || (refused.Code != ErrInvalidArgument && refused.Code != ErrOverloaded) {
		return written, err
	}
	now := time.Now()
	if !refused.date.IsZero() { // the clock of the node, truncated to seconds
		now = refused.date.Add(min(max(now.Sub(refused.date), 0), time.Second))
	}
	return write(c, value, append(options, TTL(old.Expires.Sub(now)))...)
}

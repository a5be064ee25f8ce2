package atoll

import (
	"context"
	"errors"
	"time"
)

// Update reads a key, and writes the result of change if the key is still unchanged. Otherwise it
// starts again, so change can run several times. The item is nil if the key does not exist. If
// change fails, Update writes nothing and returns that error. A nil result is an error too.
//
// Update returns the value that it wrote. The key keeps its media type, and its expiry unless you
// pass [WithExpiresAfter] or [WithoutExpiry]. Two regions can both accept an update, unless the
// collection has a home region or uses cross-region consensus.
func (c *Client) Update(ctx context.Context, collection, key string, change func(*Item) (any, error), opts ...Option) (Value, error) {
	parsed, err := parseOptions(opts, updateOptions)
	if err != nil {
		return Value{}, err
	}
	ref := Ref{collection, key}
	retries := newBackoff(ctx, c.pool.timeout, 10*time.Millisecond)
	for {
		items, err := c.read(ctx, parsed, ref)
		if err != nil {
			return Value{}, err
		}
		item, condition := items[0], IfAbsent()
		if item != nil {
			condition = IfMatch(item.ETag)
		}
		result, err := change(item)
		if err != nil {
			return Value{}, err
		}
		value, err := replacement(item, result)
		if err != nil {
			return Value{}, err
		}
		if string(value.JSON) == "null" {
			return Value{}, invalid("change returned nil: return the new value, or an error to write nothing")
		}
		_, err = c.batch(ctx, parsed, OpPut(collection, key, value, condition, keptExpiry(item, parsed)))
		if err == nil {
			return value, nil
		}
		if !errors.Is(err, ErrPreconditionFailed) {
			return Value{}, err
		}
		if retries.pause(ctx, 0); retries.remaining() == 0 {
			return Value{}, err
		}
	}
}

// Resolve replaces a Register's siblings, if there are any, with the result of choose, and then
// reads the key like [Client.Get]. It accepts the options of [Client.Update].
func (c *Client) Resolve(ctx context.Context, collection, key string, choose func([]Sibling) (any, error), opts ...Option) (*Item, error) {
	parsed, err := parseOptions(opts, updateOptions)
	if err != nil {
		return nil, err
	}
	ref := Ref{collection, key}
	item, err := c.readExisting(ctx, ref, parsed)
	if err != nil || len(item.Siblings) == 0 {
		return item, err
	}
	if item.hasFieldSiblings() {
		return nil, errorf(ErrSiblings, "fields of %q have concurrent versions: write each field with the item's context", key)
	}
	result, err := choose(item.Siblings)
	if err != nil {
		return nil, err
	}
	value, err := replacement(item, result)
	if err != nil {
		return nil, err
	}
	put := OpPut(collection, key, value, WithCausalContext(item.Context), keptExpiry(item, parsed))
	if _, err := c.batch(ctx, parsed, put); err != nil {
		return nil, err
	}
	return c.readExisting(ctx, ref, parsed)
}

// replacement encodes a callback's result. Bytes keep the item's media type.
func replacement(item *Item, result any) (Value, error) {
	if _, isBytes := result.([]byte); isBytes && item != nil {
		return encodeValue(result, item.MediaType)
	}
	return encodeValue(result, "")
}

// keptExpiry is absolute, so that it does not depend on the client's clock. Only a batch accepts that.
func keptExpiry(item *Item, opts options) Option {
	switch {
	case item == nil || opts.has("expiresAfter"):
		return Option{}
	case item.ExpiresAt.IsZero():
		return WithoutExpiry()
	}
	return WithExpiresAt(item.ExpiresAt)
}

package atoll

import (
	"context"
	"net/http"
	"slices"
)

// Ref names a key in a collection.
type Ref struct {
	Collection string `json:"collection"`
	Key        string `json:"key"`
}

// Get returns an item, or [ErrNotFound]. It accepts [WithDeleted] and [WithSiblings].
func (c *Client) Get(ctx context.Context, collection, key string, opts ...Option) (*Item, error) {
	parsed, err := parseOptions(opts, getOptions)
	if err != nil {
		return nil, err
	}
	if parsed.has("deleted") || parsed.has("siblings") {
		return c.getByPath(ctx, collection, key, opts, getOptions)
	}
	return c.readExisting(ctx, Ref{collection, key}, parsed)
}

// GetMany reads keys from one snapshot, and returns the items in the same order.
// The item of a key that does not exist is nil.
func (c *Client) GetMany(ctx context.Context, keys []Ref, opts ...Option) ([]*Item, error) {
	parsed, err := parseOptions(opts, readOptions)
	if err != nil {
		return nil, err
	}
	return c.read(ctx, parsed, keys...)
}

// GetText returns a Text as a Yjs update, or [ErrNotFound]. It accepts [AsOf], and one of [AsText],
// [AsXML], [AsMap], [AsArray] and [AsVersions] for another format.
func (c *Client) GetText(ctx context.Context, collection, key string, opts ...Option) (Value, error) {
	item, err := c.getByPath(ctx, collection, key, opts, textOptions)
	if err != nil {
		return Value{}, err
	}
	return item.Value, nil
}

func (c *Client) readExisting(ctx context.Context, ref Ref, opts options) (*Item, error) {
	items, err := c.read(ctx, opts, ref)
	if err != nil {
		return nil, err
	}
	if items[0] == nil {
		return nil, errorf(ErrNotFound, "key %q does not exist in collection %q", ref.Key, ref.Collection)
	}
	return items[0], nil
}

func (c *Client) read(ctx context.Context, opts options, keys ...Ref) ([]*Item, error) {
	body, err := encodeRefs(keys)
	if err != nil {
		return nil, err
	}
	var result struct {
		Items []struct {
			wireItem
			Found bool
		}
	}
	req := &request{method: http.MethodPost, path: "/v1/read", options: opts.only(readOptions), body: body}
	header, err := c.sendJSON(ctx, req, &result)
	if err != nil {
		return nil, err
	}
	if len(result.Items) != len(keys) {
		return nil, errorf(ErrUnexpectedAnswer, "the response has %d items for %d keys", len(result.Items), len(keys))
	}
	items := make([]*Item, len(keys))
	for i, entry := range result.Items {
		if entry.Found {
			items[i] = entry.item(header.Get("Atoll-Context"))
		}
	}
	return items, nil
}

func encodeRefs(keys []Ref) ([]byte, error) {
	for _, ref := range keys {
		if err := checkUTF8(ref.Collection, ref.Key); err != nil {
			return nil, err
		}
	}
	return encodeJSON(map[string][]Ref{"keys": append([]Ref{}, keys...)})
}

// getByPath uses the route that has more options than /v1/read, and returns metadata in headers.
func (c *Client) getByPath(ctx context.Context, collection, key string, opts []Option, accepted []string) (*Item, error) {
	req, err := newRequest(http.MethodGet, keyPath, opts, accepted, collection, key)
	if err != nil {
		return nil, err
	}
	res, err := c.send(ctx, req)
	if err != nil {
		return nil, err
	}
	item := &Item{Key: key, ETag: etagOf(res.header), Context: res.header.Get("Atoll-Context")}
	if expiry := res.header.Get("Atoll-Expires-At"); expiry != "" {
		if err := (*expiryTime)(&item.ExpiresAt).UnmarshalText([]byte(expiry)); err != nil {
			return nil, errorf(ErrUnexpectedAnswer, "invalid Atoll-Expires-At: %w", err)
		}
	}
	switch mediaType := res.header.Get("Content-Type"); {
	case req.options.has("siblings") || res.hasSiblings():
		if err := res.decode(res.body, item); err != nil {
			return nil, err
		}
		// The merged value of a Document or Map comes first.
		if len(item.Siblings) == 1 || item.hasFieldSiblings() {
			item.Value = item.Siblings[0].Value
		}
	case isJSON(mediaType):
		item.JSON = res.body
	default:
		item.Bytes, item.MediaType = res.body, mediaType
	}
	return item, nil
}

func (i Item) hasFieldSiblings() bool {
	return slices.ContainsFunc(i.Siblings, func(s Sibling) bool { return s.Field != "" })
}

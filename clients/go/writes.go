package atoll

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
)

// Receipt describes a committed write.
type Receipt struct {
	// Session covers the write.
	Session string `json:"session"`
	// ETag is the key's new ETag, if the server reports one.
	ETag string `json:"etag,omitzero"`
	// Key is the key that [OpCreate] generated.
	Key string `json:"key,omitzero"`
	// Value is a Counter's new value, after an increment in its home region.
	Value *int64 `json:"value,omitzero"`
	// SeenBy lists the regions known to have the write, for a write concern beyond the region.
	SeenBy []string `json:"seenBy,omitzero"`
}

// Put writes a value. A []byte is stored as it is (see [WithMediaType]), and anything else as JSON.
//
// Like the other writes of one key, Put accepts [If], [IfMatch], [IfAbsent], [WithCausalContext],
// [WithExpiresAfter], [WithoutExpiry] and [WithIdempotencyKey].
func (c *Client) Put(ctx context.Context, collection, key string, value any, opts ...Option) (Receipt, error) {
	req, err := newRequest(http.MethodPut, keyPath, opts, putOptions, collection, key)
	if err != nil {
		return Receipt{}, err
	}
	return c.writeValue(ctx, req, value)
}

// Create is like [Client.Put] under a generated key, and returns that key.
func (c *Client) Create(ctx context.Context, collection string, value any, opts ...Option) (string, error) {
	req, err := newRequest(http.MethodPost, keysPath, opts, createOptions, collection)
	if err != nil {
		return "", err
	}
	req.repeat = repeatInRegion
	receipt, err := c.writeValue(ctx, req, value)
	return receipt.Key, err
}

// Patch applies a JSON Merge Patch to a Document. A field that encodes as null is removed.
func (c *Client) Patch(ctx context.Context, collection, key string, fields any, opts ...Option) (Receipt, error) {
	req, err := newRequest(http.MethodPatch, keyPath, opts, keyWriteOptions, collection, key)
	if err != nil {
		return Receipt{}, err
	}
	return c.writeJSON(ctx, req, fields)
}

// Operate changes a Counter, Set, Map or Text, as in map[string]any{"increment": 1}.
func (c *Client) Operate(ctx context.Context, collection, key string, operations any, opts ...Option) (Receipt, error) {
	req, err := newRequest(http.MethodPost, keyPath+"/ops", opts, keyWriteOptions, collection, key)
	if err != nil {
		return Receipt{}, err
	}
	return c.writeJSON(ctx, req, operations)
}

// Delete deletes a key, and reports whether the key existed.
func (c *Client) Delete(ctx context.Context, collection, key string, opts ...Option) (bool, error) {
	req, err := newRequest(http.MethodDelete, keyPath, opts, keyWriteOptions, collection, key)
	if err != nil {
		return false, err
	}
	_, err = c.write(ctx, req)
	// Not errors.Is, which would also match the error of a TokenFunc that reads from a store.
	if rejection := (*Error)(nil); errors.As(err, &rejection) && rejection.Reason == ErrNotFound {
		return false, nil
	}
	return err == nil, err
}

// DeletePrefix deletes the keys with a prefix, one page at a time, and returns their number. After
// an error, at least the returned number have been deleted. It accepts [WithPageSize], and retries
// after a lost response only with [WithIdempotencyKey], which needs feature level 10.
func (c *Client) DeletePrefix(ctx context.Context, collection, prefix string, opts ...Option) (int, error) {
	req, err := newRequest(http.MethodDelete, keysPath, opts, deletePrefixOptions, collection)
	if err != nil {
		return 0, err
	}
	if err := checkUTF8(prefix); err != nil {
		return 0, err
	}
	req.options.splitLimit()
	req.options["prefix"] = prefix
	req.writes = true
	if !req.options.has("idempotencyKey") {
		req.repeat = repeatNever
	}
	for total := 0; ; {
		var page struct {
			Deleted int
			Next    string
		}
		if _, err := c.sendJSON(ctx, req, &page); err != nil {
			return total, err
		}
		total += page.Deleted
		if page.Next == "" {
			return total, nil
		}
		req.options["start"] = page.Next
	}
}

func (c *Client) writeValue(ctx context.Context, req *request, value any) (Receipt, error) {
	encoded, err := encodeValue(value, take(req.options, "mediaType", ""))
	if err != nil {
		return Receipt{}, err
	}
	req.body = encoded.JSON
	if encoded.Bytes != nil {
		if err := checkHeader("mediaType", encoded.MediaType, ErrInvalidHeader); err != nil {
			return Receipt{}, err
		}
		req.body, req.mediaType = encoded.Bytes, encoded.MediaType
	}
	return c.write(ctx, req)
}

func (c *Client) writeJSON(ctx context.Context, req *request, value any) (Receipt, error) {
	body, err := encodeJSON(value)
	if err != nil {
		return Receipt{}, err
	}
	req.body = body
	return c.write(ctx, req)
}

func (c *Client) write(ctx context.Context, req *request) (Receipt, error) {
	if !req.options.has("idempotencyKey") {
		req.options["idempotencyKey"] = rand.Text()
	}
	return c.sendWrite(ctx, req)
}

func (c *Client) sendWrite(ctx context.Context, req *request) (Receipt, error) {
	req.writes = true
	var receipt Receipt
	header, err := c.sendJSON(ctx, req, &receipt)
	if err != nil {
		return Receipt{}, err
	}
	if receipt.Session == "" {
		return Receipt{}, errorf(ErrOutcomeUnknown, "the response is not a receipt: check that the URLs lead to Atoll")
	}
	receipt.ETag = etagOf(header)
	return receipt, nil
}

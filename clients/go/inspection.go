// The inspection API. Each call makes one request.

package atoll

import (
	"cmp"
	"context"
	"net/http"
)

// SearchConflicts returns one page of the ledger, which can be empty without being the last. It
// accepts [WithCollection], [WithKind], [WithState], [WithKey], [WithSearch], [WithDetectedFrom],
// [WithDetectedTo], [WithOrder], [WithValues] and [WithLimit]. To continue, pass Next to [WithSince].
func (c *Client) SearchConflicts(ctx context.Context, opts ...Option) (ConflictSearch, error) {
	return inspect[ConflictSearch](ctx, c, "conflicts", opts, extend(searchOptions, "collection", "values"))
}

// InspectConflict returns a conflict with its resolution and the caller's possible actions, or [ErrNotFound].
func (c *Client) InspectConflict(ctx context.Context, id string, opts ...Option) (ConflictDetail, error) {
	return getJSON[ConflictDetail](ctx, c, "/v1/inspect/conflicts/{}", opts, callOptions, id)
}

// PreviewResolutions shows what [ByTaking] or [ByDeleting] would do to one page of conflicts. It
// accepts the filters of [Client.SearchConflicts], [WithField] and [WithIDs]. To apply the preview,
// pass its places to [Client.Settle].
func (c *Client) PreviewResolutions(ctx context.Context, collection string, how Resolution, opts ...Option) (ResolutionPreview, error) {
	if how.member != "take" && how.member != "delete" {
		return ResolutionPreview{}, invalid("a preview needs ByTaking or ByDeleting")
	}
	accepted, resolution := extend(searchOptions, "field", "ids"), Option{name: how.member, value: how.value}
	return inspect[ResolutionPreview](ctx, c, "resolutions", opts, accepted, WithCollection(collection), resolution)
}

// InspectCollections lists collections with their settings and sizes. It accepts [WithCollection].
// While a row has Counting, repeat the call to continue the count.
func (c *Client) InspectCollections(ctx context.Context, opts ...Option) (CollectionTable, error) {
	return inspect[CollectionTable](ctx, c, "collections", opts, extend(readOptions, "collection"))
}

// InspectKeys describes Redis keys or CouchDB documents, in the same order.
func (c *Client) InspectKeys(ctx context.Context, keys []Ref, opts ...Option) ([]KeySummary, error) {
	req, err := newRequest(http.MethodPost, "/v1/inspect/keys", opts, readOptions)
	if err != nil {
		return nil, err
	}
	if req.body, err = encodeRefs(keys); err != nil {
		return nil, err
	}
	var result struct{ Items []KeySummary }
	_, err = c.sendJSON(ctx, req, &result)
	return result.Items, err
}

// InspectCopies reads a key in every region.
func (c *Client) InspectCopies(ctx context.Context, collection, key string, opts ...Option) ([]KeyCopy, error) {
	result, err := inspect[struct{ Regions []KeyCopy }](ctx, c, "copies", opts, callOptions, WithCollection(collection), WithKey(key))
	return result.Regions, err
}

// ListElements returns one page of a Redis key. It accepts [WithLimit]. To continue, pass Next to [WithStart].
func (c *Client) ListElements(ctx context.Context, collection, key string, opts ...Option) (ElementPage, error) {
	return inspect[ElementPage](ctx, c, "elements", opts, extend(readOptions, "start", "limit"), WithCollection(collection), WithKey(key))
}

// ChangeElement sets or removes one element, if the Redis key still has the tag. After a lost
// response, it returns [ErrOutcomeUnknown] instead of retrying.
func (c *Client) ChangeElement(ctx context.Context, change ElementChange, opts ...Option) (Receipt, error) {
	req, err := newRequest(http.MethodPost, "/v1/inspect/elements", opts, bulkOptions)
	name, value := cmp.Or(change.Name, new(string)), cmp.Or(change.Value, new(string))
	if err := cmp.Or(err, checkUTF8(change.Key, *name, *value)); err != nil {
		return Receipt{}, err
	}
	if req.body, err = encodeJSON(change); err != nil {
		return Receipt{}, err
	}
	req.repeat = repeatNever
	return c.sendWrite(ctx, req)
}

// inspect adds the method's own arguments, which the caller cannot pass as options.
func inspect[T any](ctx context.Context, c *Client, route string, opts []Option, accepted []string, arguments ...Option) (result T, err error) {
	if _, err := parseOptions(opts, accepted); err != nil {
		return result, err
	}
	for _, argument := range arguments {
		accepted = extend(accepted, argument.name)
	}
	return getJSON[T](ctx, c, "/v1/inspect/"+route, append(arguments, opts...), accepted)
}

package atoll

import (
	"context"
	"iter"
	"net/http"
)

// Change is one event of the change feed.
type Change struct {
	Collection string `json:"collection"`
	Key        string `json:"key"`
	Deleted    bool   `json:"deleted"`
	Region     string `json:"region"`
	// Cursor is for [WithSince], and is valid in every region.
	Cursor string `json:"cursor"`
	// Item is the key's current state, if the key exists and [WithValues] asked for it.
	Item *Item `json:"item,omitzero"`
}

// Changes iterates over the change feed. After a lost connection, changes can repeat but are never
// missed. It accepts [WithSince], [WithCollection], [WithPrefix], [WithValues], [WithLimit] and
// [WithFollow].
func (c *Client) Changes(ctx context.Context, opts ...Option) iter.Seq2[Change, error] {
	type line struct {
		wireItem
		Collection, Region, Cursor string
	}
	return sequence(ctx, func(yield func(Change) bool) error {
		req, err := newRequest(http.MethodGet, "/v1/changes", opts, changesOptions)
		if err != nil {
			return err
		}
		limit := req.options.splitLimit()
		if limit == 0 {
			return nil
		}
		if limit <= defaultPageSize {
			req.options["limit"] = limit
		}
		return stream(ctx, c, req, limited(limit, func(l line) bool {
			req.options["since"] = l.Cursor
			change := Change{Collection: l.Collection, Key: l.Key, Deleted: l.Deleted, Region: l.Region, Cursor: l.Cursor}
			if l.exists() || len(l.Siblings) > 0 {
				// The line's flag describes the change. The key may have been written again since.
				l.Deleted = false
				change.Item = l.item("")
			}
			return yield(change)
		}))
	})
}

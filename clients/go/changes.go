package atoll

import (
	"context"
	"iter"
	"net/http"
	"time"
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
	// Writes is what the change wrote, for [WithWrites]. It is nil if the change only reports the key's state.
	Writes []Write `json:"writes,omitzero"`
}

// Write is one step of what a change wrote. A write can lose a conflict, so use [Change.Item] to
// maintain a copy.
type Write struct {
	// Op is the kind of step, such as "set", "remove" or "increment".
	Op string `json:"op"`
	// Path is a JSON Pointer, which is empty for the whole value.
	Path string `json:"path"`
	Value
}

// Changes iterates over the change feed. After a lost connection, changes can repeat but are never
// missed. It accepts [WithSince], [WithCollection], [WithPrefix], [WithValues], [WithWrites],
// [WithLimit] and [WithFollow].
func (c *Client) Changes(ctx context.Context, opts ...Option) iter.Seq2[Change, error] {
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
		return stream(ctx, c, req, limited(limit, func(l feedLine) bool {
			req.options["since"] = l.Cursor
			return yield(l.change())
		}))
	})
}

type feedLine struct {
	wireItem
	Collection, Region, Cursor string
	Writes                     []Write
	Event                      EventKind
	Time                       time.Time
}

func (l feedLine) change() Change {
	change := Change{Collection: l.Collection, Key: l.Key, Deleted: l.Deleted, Region: l.Region, Cursor: l.Cursor, Writes: l.Writes}
	if l.exists() || len(l.Siblings) > 0 {
		// The line's flag describes the change. The key may have been written again since.
		l.Deleted = false
		change.Item = l.item("")
	}
	return change
}

package atoll

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
)

const defaultPageSize = 1000

// Page holds items from one snapshot. A page can be empty without being the last.
type Page struct {
	Items []*Item `json:"items"`
	// Next is for [WithStart]. It is empty on the last page.
	Next string `json:"next,omitzero"`
	// Scanned is the number of keys that a page examined for [WithFilter].
	Scanned int `json:"scanned,omitzero"`
	// Index is the index that the filter used, if any.
	Index string `json:"index,omitzero"`
}

// Items iterates over a collection. Select by key with [WithPrefix], [WithStart], [WithEnd] and
// [WithDeleted], or by secondary index with [WithField], [WithEquals], [WithFrom] and [WithTo].
// Items also accepts [WithFilter], [WithFields], [WithReverse], [WithLimit] and [WithPageSize].
func (c *Client) Items(ctx context.Context, collection string, opts ...Option) iter.Seq2[*Item, error] {
	return sequence(ctx, func(yield func(*Item) bool) error {
		return c.list(ctx, collection, opts, true, yield)
	})
}

// Keys is like [Client.Items], without transferring values.
func (c *Client) Keys(ctx context.Context, collection string, opts ...Option) iter.Seq2[string, error] {
	return sequence(ctx, func(yield func(string) bool) error {
		if _, err := parseOptions(opts, keysOptions); err != nil {
			return err
		}
		return c.list(ctx, collection, opts, false, func(item *Item) bool { return yield(item.Key) })
	})
}

// Find iterates over the Documents whose indexed field has this value. [WithFrom] and [WithTo]
// bound the second field of a compound index.
func (c *Client) Find(ctx context.Context, collection, field string, equals any, opts ...Option) iter.Seq2[*Item, error] {
	return sequence(ctx, func(yield func(*Item) bool) error {
		if _, err := parseOptions(opts, findOptions); err != nil {
			return err
		}
		return c.list(ctx, collection, append([]Option{WithField(field), WithEquals(equals)}, opts...), true, yield)
	})
}

// Page returns one page of [Client.Items], whose size is bounded by [WithLimit] (default 1,000).
func (c *Client) Page(ctx context.Context, collection string, opts ...Option) (Page, error) {
	req, err := newRequest(http.MethodGet, keysPath, opts, pageOptions, collection)
	if err != nil {
		return Page{}, err
	}
	return c.fetchPage(ctx, req, take(req.options, "limit", defaultPageSize), true)
}

// Count counts what [Client.Items] would return.
func (c *Client) Count(ctx context.Context, collection string, opts ...Option) (int, error) {
	req, err := newRequest(http.MethodGet, keysPath, opts, countOptions, collection)
	if err != nil {
		return 0, err
	}
	req.options["count"] = true
	for total := 0; ; {
		var page struct {
			Count int
			Next  string
		}
		if _, err := c.sendJSON(ctx, req, &page); err != nil {
			return 0, err
		}
		total += page.Count
		if page.Next == "" {
			return total, nil
		}
		req.options["start"] = page.Next
	}
}

func (c *Client) list(ctx context.Context, collection string, opts []Option, values bool, yield func(*Item) bool) error {
	req, err := newRequest(http.MethodGet, keysPath, opts, listOptions, collection)
	if err != nil {
		return err
	}
	size := take(req.options, "pageSize", defaultPageSize)
	for remaining := req.options.splitLimit(); remaining > 0; {
		page, err := c.fetchPage(ctx, req, min(size, remaining), values)
		if err != nil {
			return err
		}
		if !yieldAll(page.Items, yield) || page.Next == "" {
			break
		}
		remaining -= len(page.Items)
		req.options["start"] = page.Next
	}
	return nil
}

func (c *Client) fetchPage(ctx context.Context, req *request, limit int, values bool) (Page, error) {
	req.options["limit"], req.options["values"] = limit, values
	var result struct {
		Items       []wireItem
		Deleted     []string
		Next, Index string
		Scanned     int
	}
	if values {
		req.options["etags"] = true
	}
	header, err := c.sendJSON(ctx, req, &result)
	// Nodes before 0.4.0 reject the parameter, and their items have no ETag.
	if errors.Is(err, ErrInvalidValue) && strings.Contains(err.Error(), "etags") {
		delete(req.options, "etags")
		header, err = c.sendJSON(ctx, req, &result)
	}
	if err != nil {
		return Page{}, err
	}
	slices.Sort(result.Deleted)
	page := Page{Items: make([]*Item, len(result.Items)), Next: result.Next, Scanned: result.Scanned, Index: result.Index}
	for i, entry := range result.Items {
		item := entry.item(header.Get("Atoll-Context"))
		_, item.Deleted = slices.BinarySearch(result.Deleted, item.Key)
		page.Items[i] = item
	}
	return page, nil
}

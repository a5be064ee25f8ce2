// Reads of the conflict ledger. The types have the members of the HTTP API.

package atoll

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"time"
)

// Conflict is one row of the conflict ledger.
type Conflict struct {
	ID         string            `json:"id"`
	Kind       string            `json:"kind"`
	Collection string            `json:"collection"`
	Key        string            `json:"key"`
	Field      string            `json:"field,omitzero"`
	Versions   []ConflictVersion `json:"versions"`
	Policy     string            `json:"policy"`
	Outcome    string            `json:"outcome"`
	Detected   time.Time         `json:"detected"`
	Resolved   time.Time         `json:"resolved,omitzero"`
	SeenHere   time.Time         `json:"seenHere,omitzero"`
	Base       json.RawMessage   `json:"base,omitzero"`
	Failure    string            `json:"failure,omitzero"`
	Keys       int               `json:"keys,omitzero"`
	Replaced   bool              `json:"replaced,omitzero"`
}

// ConflictVersion is one of the writes in a [Conflict].
type ConflictVersion struct {
	Value
	Dot     string    `json:"dot"`
	Region  string    `json:"region"`
	Time    time.Time `json:"time"`
	Deleted bool      `json:"deleted,omitzero"`
	Wins    bool      `json:"wins,omitzero"`
	Key     string    `json:"key,omitzero"`
}

// Question holds the current versions of a conflicting value, and a suggested merge.
type Question struct {
	Conflict    Conflict        `json:"conflict"`
	BothChanged []string        `json:"bothChanged"`
	Suggestion  json.RawMessage `json:"suggestion,omitzero"`
	// Tag identifies these versions in a [Place]. It is empty if nothing is left to resolve.
	Tag string `json:"tag,omitzero"`
}

// Advice suggests settings that would have prevented one page of conflicts.
type Advice struct {
	Collections []CollectionAdvice `json:"collections"`
	// Next is for [WithSince]. It is empty on the last page.
	Next string `json:"next,omitzero"`
}

// CollectionAdvice is the [Advice] for one collection.
type CollectionAdvice struct {
	Collection string    `json:"collection"`
	Conflicts  int       `json:"conflicts"`
	Keys       []Hotspot `json:"keys"`
	Prefixes   []Hotspot `json:"prefixes"`
	Remedies   []Remedy  `json:"remedies"`
}

// Hotspot is a key or prefix with many conflicts.
type Hotspot struct {
	Name      string `json:"name"`
	Conflicts int    `json:"conflicts"`
}

// Remedy is a setting, and the number of conflicts that it would have prevented.
type Remedy struct {
	Name     string `json:"name"`
	Prevents int    `json:"prevents"`
	Exact    bool   `json:"exact"`
	Summary  string `json:"summary"`
	Manifest string `json:"manifest"`
	Field    string `json:"field,omitzero"`
}

// Conflicts iterates over the ledger. It accepts [WithCollection], [WithKind], [WithState],
// [WithSince], [WithValues], [WithLimit] and [WithPageSize]. With [WithFollow], it yields the open
// conflicts and then new ones, and starts again after a lost connection.
func (c *Client) Conflicts(ctx context.Context, opts ...Option) iter.Seq2[Conflict, error] {
	return sequence(ctx, func(yield func(Conflict) bool) error {
		req, err := newRequest(http.MethodGet, "/v1/conflicts", opts, conflictsOptions)
		if err != nil {
			return err
		}
		limit := req.options.splitLimit()
		if limit == 0 {
			return nil
		}
		yield = limited(limit, yield)
		if req.options.has("follow") {
			return stream(ctx, c, req, yield)
		}
		for {
			var page struct {
				Conflicts []Conflict
				Next      string
			}
			if _, err := c.sendJSON(ctx, req, &page); err != nil {
				return err
			}
			if !yieldAll(page.Conflicts, yield) || page.Next == "" {
				return nil
			}
			req.options["since"] = page.Next
		}
	})
}

// Conflict returns one row of the ledger, or [ErrNotFound].
func (c *Client) Conflict(ctx context.Context, id string, opts ...Option) (Conflict, error) {
	return getJSON[Conflict](ctx, c, "/v1/conflicts/{}", opts, readOptions, id)
}

// Question returns what is needed to resolve a conflict, or [ErrNotFound].
func (c *Client) Question(ctx context.Context, id string, opts ...Option) (Question, error) {
	return getJSON[Question](ctx, c, "/v1/conflicts/{}/question", opts, readOptions, id)
}

// Advice analyzes one page of the ledger. It accepts [WithCollection] and [WithSince].
func (c *Client) Advice(ctx context.Context, opts ...Option) (Advice, error) {
	return getJSON[Advice](ctx, c, "/v1/advice", opts, adviceOptions)
}

func getJSON[T any](ctx context.Context, c *Client, path string, opts []Option, accepted []string, segments ...string) (T, error) {
	var result T
	req, err := newRequest(http.MethodGet, path, opts, accepted, segments...)
	if err == nil {
		_, err = c.sendJSON(ctx, req, &result)
	}
	return result, err
}

package atoll

import (
	"context"
	"net/http"
)

// Settle resolves all matching conflicts of a collection. After an error, the result covers the
// pages that are known to be done. It accepts [WithKind], [WithField], [WithSince], [WithPlaces],
// [WithPageSize] and [WithDryRun].
func (c *Client) Settle(ctx context.Context, collection string, how Resolution, opts ...Option) (Settled, error) {
	members, err := parseOptions(opts, settleOptions)
	if err != nil {
		return Settled{}, err
	}
	if how.member == "" {
		return Settled{}, invalid("the resolution is empty: use ByTaking, ByWriting or ByDeleting")
	}
	if members[how.member], err = encodeJSON(how.value); err != nil {
		return Settled{}, err
	}
	req := &request{
		method:  http.MethodPost,
		path:    "/v1/conflicts/settle",
		options: members.only(bulkOptions),
		writes:  !members.has("dryRun"),
		repeat:  repeatNever,
	}
	for name := range req.options {
		delete(members, name)
	}
	members.splitLimit()
	members["collection"] = collection
	// Not nil, so that WithPlaces accepts the result of any dry run.
	total := Settled{Places: []Place{}}
	for {
		if req.body, err = encodeJSON(members); err != nil {
			return total, err
		}
		var page struct {
			Settled
			Next string
		}
		if _, err := c.sendJSON(ctx, req, &page); err != nil {
			return total, err
		}
		total.Count += page.Count
		total.Places = append(total.Places, page.Places...)
		total.Skipped = append(total.Skipped, page.Skipped...)
		if page.Next == "" {
			return total, nil
		}
		members["since"] = page.Next
	}
}

// Resolution is how [Client.Settle] resolves each conflict.
type Resolution struct {
	member string
	value  any
}

// ByTaking keeps "latest", "merge", or the version with this region or dot.
func ByTaking(version string) Resolution { return Resolution{"take", version} }

// ByWriting replaces all versions with a JSON value.
func ByWriting(value any) Resolution { return Resolution{"value", value} }

// ByDeleting deletes the key or field.
func ByDeleting() Resolution { return Resolution{"delete", true} }

// Settled is the result of [Client.Settle].
type Settled struct {
	// Count is the number of keys or fields that were written.
	Count int `json:"settled"`
	// Places is what a dry run would resolve.
	Places  []Place   `json:"places"`
	Skipped []Skipped `json:"skipped"`
}

// Place identifies conflicting versions by [Conflict.ID] and [Question.Tag].
type Place struct {
	ID    string `json:"id"`
	Tag   string `json:"tag"`
	Key   string `json:"key,omitzero"`
	Field string `json:"field,omitzero"`
}

// Skipped is a conflict that [Client.Settle] left open.
type Skipped struct {
	Key    string `json:"key"`
	Field  string `json:"field,omitzero"`
	Reason string `json:"reason"`
}

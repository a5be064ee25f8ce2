package atoll

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"time"
)

// Subscribe iterates over a snapshot of a collection and then its changes, without a gap. Without
// [WithFollow], the last event is [EventCaughtUp]. It also accepts [WithPrefix] and [WithWrites].
//
// To resume later, store each cursor atomically with its event, and pass it to [WithSince].
func (c *Client) Subscribe(ctx context.Context, collection string, opts ...Option) iter.Seq2[FeedEvent, error] {
	return sequence(ctx, func(yield func(FeedEvent) bool) error {
		req, err := newRequest(http.MethodGet, "/v1/changes", opts, subscribeOptions)
		if err := cmp.Or(err, checkUTF8(collection)); err != nil {
			return err
		}
		req.options["collection"], req.options["snapshot"] = collection, true
		return stream(ctx, c, req, func(l feedLine) bool {
			req.options["since"] = l.Cursor
			isLast := l.Event == EventCaughtUp && !req.options.has("follow")
			return yield(FeedEvent{Change: l.change(), Event: l.Event, Time: l.Time}) && !isLast
		})
	})
}

// FeedEvent is an event of [Client.Subscribe]. Only an [EventChange] has a key.
type FeedEvent struct {
	Change
	Event EventKind `json:"event"`
	Time  time.Time `json:"time"`
}

// EventKind says what a consumer must do. For a kind that is not listed, only store the cursor.
type EventKind string

// The kinds of a [FeedEvent].
const (
	EventReset       EventKind = "reset"       // Discard the copy. This can come at any time.
	EventChange      EventKind = "change"      // Remove the key if it is deleted, and otherwise replace it.
	EventSnapshotEnd EventKind = "snapshotEnd" // All keys have been sent since the last reset.
	EventCaughtUp    EventKind = "caughtUp"    // The consumer has every change that the node had.
)

func (r *request) isSubscription() bool { return r.options.has("snapshot") }

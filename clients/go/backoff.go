package atoll

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	maxPause       = time.Second
	pausePerCall   = 50 * time.Millisecond
	maxSharedPause = 8 * time.Second
)

// backoff paces the attempts of a call until its deadline, or else until the client's timeout.
type backoff struct {
	end  time.Time
	next time.Duration
}

func newBackoff(ctx context.Context, timeout, firstPause time.Duration) *backoff {
	if deadline, ok := ctx.Deadline(); ok {
		// An attempt that the deadline interrupts would turn a definite rejection into an unknown
		// outcome, so retries stop earlier.
		timeout = time.Until(deadline)
		timeout -= min(timeout/5, time.Second)
	}
	return &backoff{end: time.Now().Add(timeout), next: firstPause}
}

func (b *backoff) remaining() time.Duration { return max(time.Until(b.end), 0) }

func (b *backoff) pause(ctx context.Context, atLeast time.Duration) {
	half := max(b.next, atLeast) / 2
	sleep(ctx, min(half+rand.N(half), b.remaining()))
	b.next = min(2*b.next, maxPause)
}

// pauseWithOthers grows with the number of paused calls, so that an outage of another region does
// not flood this region with retries.
func (b *backoff) pauseWithOthers(ctx context.Context, paused *atomic.Int64) {
	calls := paused.Add(1)
	defer paused.Add(-1)
	b.pause(ctx, min(time.Duration(calls)*pausePerCall, maxSharedPause, b.remaining()/2))
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

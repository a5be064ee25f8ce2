// Retries, failover and background probes. Only a server's own failure affects other sessions.
// One caller's deadline, session token or cross-region write does not.

package atoll

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const (
	// serverWait is how long a node waits for a session, and again for a write concern.
	serverWait      = 5 * time.Second
	responseTimeout = 12 * time.Second
	probeBudget     = 3 * time.Second
	minBudget       = 100 * time.Millisecond
)

// Unlike /readyz, an empty read also shows whether the region has caught up with the session.
var probeRequest = &request{
	method:  http.MethodPost,
	path:    "/v1/read",
	options: options{"consistency": ConsistencyLeader},
	body:    []byte(`{"keys":[]}`),
}

// sendJSON sends a request, and decodes the response into result.
func (c *Client) sendJSON(ctx context.Context, req *request, result any) (http.Header, error) {
	res, err := c.send(ctx, req)
	if err != nil {
		return nil, err
	}
	if err := res.decode(res.body, result); err != nil {
		if req.writes {
			return nil, outcomeUnknown(res.server, err)
		}
		return nil, err
	}
	return res.header, nil
}

// send retries until there is a response, a permanent error, or no time left.
func (c *Client) send(ctx context.Context, req *request) (*response, error) {
	retries := newBackoff(ctx, c.pool.timeout, 50*time.Millisecond)
	tried, skipped := map[*server]bool{}, skips{}
	target := c.route.choose(nil, nil)
	var unknownAt, pinned *server
	var err *Error
	for err == nil || retries.remaining() > 0 {
		var res *response
		if res, err = c.attempt(ctx, req, target, max(retries.remaining(), minBudget)); err == nil {
			c.route.stayAt(target, skipped)
			return res, nil
		}
		class := err.Reason.class()
		if class == permanent {
			c.route.stayAt(target, skipped)
			break
		}
		if req.writes && class == maybeApplied {
			unknownAt = target
			if req.repeat == repeatNever || interruption(ctx) != nil {
				break
			}
			if req.repeat == repeatInRegion {
				pinned = target
			}
		}
		if class != retryLater {
			skipped[target] = time.Now()
		}
		tried[target] = true
		if target = c.route.choose(skipped, pinned); !tried[target] {
			continue
		}
		if err.Reason == ErrHomeAway {
			retries.pauseWithOthers(ctx, &c.pool.pausedCalls)
		} else {
			retries.pause(ctx, 0)
		}
	}
	if unknownAt != nil && err.Reason != ErrWriteConcernTimeout && err.Reason != ErrOutcomeUnknown {
		return nil, outcomeUnknown(unknownAt, err)
	}
	return nil, err
}

func (c *Client) attempt(ctx context.Context, req *request, target *server, budget time.Duration) (*response, *Error) {
	if c.pool.lifetime.Err() != nil {
		return nil, errorf(ErrCancelled, "the client is closed")
	}
	authorization, err := c.credentials.authorization(ctx)
	if err != nil {
		return nil, err
	}
	if err := interruption(ctx); err != nil {
		return nil, err
	}
	for _, other := range c.route.dueForProbe(time.Now()) {
		if other != target {
			c.startProbe(other, authorization)
		}
	}
	res, err := c.exchange(ctx, req, target, authorization, budget)
	if err != nil {
		return nil, err
	}
	// The session of a region that is behind or failing would only make the others wait.
	isFinal := res.rejection == nil || res.rejection.Reason.class() == permanent
	if token := res.header.Get("Atoll-Session"); token != "" && isFinal {
		c.session.observe(target.region, token)
	}
	return res, res.rejection
}

// exchange makes one request, and records what the result shows about the server.
func (c *Client) exchange(ctx context.Context, req *request, target *server, authorization string, budget time.Duration) (*response, *Error) {
	header, invalidHeader := c.headerFor(req, target, authorization, budget)
	if invalidHeader != nil {
		return nil, invalidHeader
	}
	// This timeout counts against the server, so a caller's deadline must not shorten it.
	timeout := responseTimeout
	if _, ok := ctx.Deadline(); !ok {
		timeout = min(timeout-time.Second, budget) + time.Second
	}
	started := time.Now()
	res, sent, cause := req.roundTrip(ctx, c.pool.transport, target, header, timeout, func() bool { return c.probe(target, authorization) })
	if cause == nil {
		c.record(req, res, started)
		return res, nil
	}
	err := interruption(ctx)
	if err != nil {
		// The caller stopped waiting. A probe decides whether the server is at fault.
		c.startProbe(target, authorization)
	} else {
		c.route.markFailed(target, time.Now())
		err = errorf(ErrUnreachable, "no response from %s: %w", target.url, cause)
	}
	if req.writes && sent {
		return nil, outcomeUnknown(target, err)
	}
	return nil, err
}

func (c *Client) headerFor(req *request, target *server, authorization string, budget time.Duration) (http.Header, *Error) {
	header := req.options.header()
	header.Set("Atoll-Timeout", fmt.Sprintf("%dms", min(serverWait, budget/2).Milliseconds()))
	if authorization != "" {
		header.Set("Authorization", authorization)
	}
	token := c.session.token()
	if c.pool.continueOnMove {
		token = c.session.tokenIn(target.region)
	}
	if token == "" || req.omitsSession {
		return header, nil
	}
	header.Set("Atoll-Session", token)
	return header, checkHeader("the session", token, ErrInvalidToken)
}

func (c *Client) record(req *request, res *response, started time.Time) {
	now := time.Now()
	if res.header.Get("Atoll-Follower") != "" {
		c.route.markFollower(res.server, now)
	}
	err := res.rejection
	if err != nil && (err.isServerFailure() || (req == probeRequest && err.Reason == ErrUnexpectedAnswer)) {
		c.route.markFailed(res.server, now)
		return
	}
	if err != nil && err.Reason == ErrSessionNotReached {
		c.route.skip(res.server, now)
	}
	c.route.markHealthy(res.server, started)
}

// startProbe runs at most one probe for each server.
func (c *Client) startProbe(target *server, authorization string) {
	if !target.probing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer target.probing.Store(false)
		c.probe(target, authorization)
	}()
}

// probe records and reports whether the server works.
func (c *Client) probe(target *server, authorization string) bool {
	res, err := c.exchange(c.pool.lifetime, probeRequest, target, authorization, probeBudget)
	return err == nil && (res.rejection == nil || !res.rejection.isServerFailure())
}

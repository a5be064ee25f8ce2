// The choice of a server, from the failures seen so far. No I/O: times are arguments.

package atoll

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// servers is shared by all sessions. A failed server is a last resort until it responds again.
type servers struct {
	// mu guards the times in every server and route.
	mu          sync.Mutex
	all         []*server
	returnAfter time.Duration
}

type server struct {
	url    string
	region int
	// failedAt is zero while the server is healthy.
	failedAt time.Time
	// leftAt is when the server last failed, or forwarded a write to its leader.
	leftAt  time.Time
	probing atomic.Bool
}

// skips records when servers failed for only one session or call.
type skips map[*server]time.Time

// route is one session's view of the servers.
type route struct {
	*servers
	skipped skips
}

func newServers(regions [][]string, returnAfter time.Duration) (*servers, error) {
	if len(regions) == 0 {
		return nil, invalid("Regions is empty: pass at least one URL")
	}
	s := &servers{returnAfter: returnAfter}
	for region, nodes := range regions {
		if len(nodes) == 0 {
			return nil, invalid("Regions[%d] is empty: pass at least one URL", region)
		}
		for node, address := range nodes {
			u, err := url.Parse(address)
			isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
			if !isHTTP || u.User != nil || strings.ContainsAny(address, "?#") {
				return nil, invalid("Regions[%d][%d] must be an http:// or https:// URL without credentials or a query", region, node)
			}
			s.all = append(s.all, &server{url: strings.TrimRight(address, "/"), region: region})
		}
	}
	return s, nil
}

func (s *servers) newRoute() *route { return &route{servers: s, skipped: skips{}} }

func (s *servers) markFailed(target *server, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	target.failedAt, target.leftAt = now, now
}

func (s *servers) markFollower(target *server, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	target.leftAt = now
}

// choose returns a healthy server of the first possible region, or else the server whose failure is
// oldest. If pinned is set, only its region is possible.
func (r *route) choose(byCall skips, pinned *server) *server {
	r.mu.Lock()
	defer r.mu.Unlock()
	possible := r.all
	if pinned != nil {
		possible = slices.DeleteFunc(slices.Clone(r.all), func(s *server) bool { return s.region != pinned.region })
	}
	return slices.MinFunc(possible, func(a, b *server) int {
		byFailure := r.lastFailure(a, byCall).Compare(r.lastFailure(b, byCall))
		return cmp.Or(byFailure, a.region-b.region, a.leftAt.Compare(b.leftAt))
	})
}

func (r *route) dueForProbe(now time.Time) []*server {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due []*server
	for _, s := range r.all {
		if at := r.lastFailure(s, nil); !at.IsZero() && now.Sub(at) >= r.returnAfter {
			due = append(due, s)
		}
	}
	return due
}

// markHealthy forgets the failures from before a successful request started.
func (r *route) markHealthy(target *server, started time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.skipped[target].After(started) {
		delete(r.skipped, target)
	}
	if !target.failedAt.After(started) {
		target.failedAt = time.Time{}
	}
}

// skip makes this session prefer other servers.
func (r *route) skip(target *server, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.skipped[target] = now
}

// stayAt keeps the session with the server that has its latest write.
func (r *route) stayAt(target *server, byCall skips) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for other, at := range byCall {
		if other != target && other.failedAt.IsZero() {
			r.skipped[other] = at
		}
	}
}

func (r *route) lastFailure(s *server, byCall skips) time.Time {
	return slices.MaxFunc([]time.Time{s.failedAt, r.skipped[s], byCall[s]}, time.Time.Compare)
}

// Package atoll is a client for Atoll, a geo-distributed active-active database.
//
// A [Client] tracks a session for read-your-writes consistency, retries writes with idempotency
// keys, and fails over between regions. A call is retried until its context's deadline, or for
// [Config.Timeout] if the context has none. An iterator ends after yielding an error.
package atoll

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// Client is one session with a store. It is safe for concurrent use.
type Client struct {
	pool        *pool
	ownsPool    bool
	credentials Credentials
	session     *session
	route       *route
}

// Config configures a [Client]. Only Regions is required.
type Config struct {
	// Regions are in order of preference. Each has one URL, or the URLs of its nodes.
	Regions     [][]string
	Credentials Credentials
	// Session continues the session of another client.
	Session string
	// ContinueOnMove uses another region's data immediately after a failover. By default, calls
	// wait until that region has caught up with the session.
	ContinueOnMove bool
	// Timeout is how long a request is retried if its context has no deadline. Default: 30 s.
	Timeout time.Duration
	// ReturnAfter is how long after a failure a server is probed. Default: 30 s.
	ReturnAfter time.Duration
	// TLS sets the trusted CAs or a client certificate. It cannot be combined with Transport.
	TLS *tls.Config
	// Transport replaces the client's connection pool. It must not retry requests.
	Transport http.RoundTripper
}

// pool is what all sessions of a client share.
type pool struct {
	servers        *servers
	transport      http.RoundTripper
	timeout        time.Duration
	continueOnMove bool
	// pausedCalls counts the calls that are waiting for a home region.
	pausedCalls atomic.Int64
	// lifetime ends with close, which stops the probes.
	lifetime context.Context
	close    context.CancelFunc
}

// New returns a client without contacting a server. Create one for each process.
func New(config Config) (*Client, error) {
	if config.Timeout < 0 || config.ReturnAfter < 0 {
		return nil, invalid("Timeout and ReturnAfter must not be negative")
	}
	if config.TLS != nil && config.Transport != nil {
		return nil, invalid("TLS and Transport are both set: configure TLS in the transport")
	}
	if err := config.Credentials.validate(); err != nil {
		return nil, err
	}
	servers, err := newServers(config.Regions, cmp.Or(config.ReturnAfter, 30*time.Second))
	if err != nil {
		return nil, err
	}
	p := &pool{
		servers:        servers,
		transport:      config.Transport,
		timeout:        cmp.Or(config.Timeout, 30*time.Second),
		continueOnMove: config.ContinueOnMove,
	}
	p.lifetime, p.close = context.WithCancel(context.Background())
	if p.transport == nil {
		transport := newTransport(config.TLS)
		context.AfterFunc(p.lifetime, transport.CloseIdleConnections)
		p.transport = transport
	}
	client := p.newClient(config.Session, config.Credentials)
	client.ownsPool = true
	return client, nil
}

// Close stops background probes, closes idle connections, and makes further requests of all
// sessions fail. It does nothing on a client from [Client.WithSession] or [Client.WithSessionAs].
func (c *Client) Close() {
	if c.ownsPool {
		c.pool.close()
	}
}

// Session returns a token that covers everything that this client has read and written.
func (c *Client) Session() string {
	return c.session.token()
}

// WithSession returns a client with its own session, which is new if the token is empty. Both
// clients share their credentials, connections and record of failed servers.
func (c *Client) WithSession(token string) *Client {
	return c.pool.newClient(token, c.credentials)
}

// WithSessionAs is like [Client.WithSession], but with other credentials, which must not be empty.
func (c *Client) WithSessionAs(token string, credentials Credentials) (*Client, error) {
	if credentials.isAnonymous() {
		return nil, invalid("the credentials have no token: call WithSession to use the client's own credentials")
	}
	if err := credentials.validate(); err != nil {
		return nil, err
	}
	return c.pool.newClient(token, credentials), nil
}

func (p *pool) newClient(token string, credentials Credentials) *Client {
	return &Client{pool: p, credentials: credentials, session: newSession(token), route: p.servers.newRoute()}
}

// newTransport uses HTTP/1.1 without a connection limit, so waiting writes never block reads.
func newTransport(config *tls.Config) *http.Transport {
	if config = config.Clone(); config != nil {
		// net/http adds "h2" to a configuration that the caller also uses for an HTTP/2 transport.
		config.NextProtos = nil
	}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: responseTimeout,
		MaxIdleConnsPerHost: 256,
		// Shorter than the server's, because a write that races with a close has an unknown outcome.
		IdleConnTimeout: 30 * time.Second,
	}
}

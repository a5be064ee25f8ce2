// One HTTP request to one server.

package atoll

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

type request struct {
	method, path string
	// options become headers and query parameters.
	options   options
	body      []byte
	mediaType string
	writes    bool
	repeat    repeatRule
	// streams leaves the body of a successful response to the caller.
	streams      bool
	omitsSession bool
}

// repeatRule says where a write that may have been applied can be sent again.
type repeatRule int

const (
	repeatAnywhere repeatRule = iota
	repeatInRegion
	repeatNever
)

type response struct {
	server    *server
	status    int
	header    http.Header
	body      []byte
	stream    io.ReadCloser
	rejection *Error
}

var errNoResponse = errors.New("the server did not respond in time")

// roundTrip never follows a redirect, which could turn a write into a successful GET.
// After an error, sent reports whether the server may have received the request.
func (r *request) roundTrip(ctx context.Context, transport http.RoundTripper, target *server, header http.Header, timeout time.Duration, isAlive func() bool) (res *response, sent bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		if res == nil || res.stream == nil {
			cancel(nil)
		}
	}()
	var connecting, connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connecting.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	outgoing, err := r.build(ctx, target, header)
	if err != nil {
		return nil, false, err
	}
	stop := watchUpload(outgoing, timeout, isAlive, func() { cancel(errNoResponse) })
	incoming, err := transport.RoundTrip(outgoing)
	stop()
	if err != nil {
		// A transport that reports neither event may have sent the request.
		return nil, connected.Load() || !connecting.Load(), err
	}
	res = &response{server: target, status: incoming.StatusCode, header: incoming.Header}
	succeeded := res.status/100 == 2 || res.hasSiblings()
	if succeeded && r.streams {
		silence := heartbeatTimeout
		if r.isSubscription() {
			silence = subscriptionTimeout
		}
		res.stream = &timedBody{body: incoming.Body, timeout: silence, cancel: cancel}
		return res, true, nil
	}
	body := &timedBody{body: incoming.Body, timeout: timeout, cancel: cancel}
	defer body.Close()
	if res.body, err = io.ReadAll(body); err != nil {
		return nil, true, err
	}
	if !succeeded {
		res.rejection = res.parseRejection(r.writes)
	}
	return res, true, nil
}

func (r *request) build(ctx context.Context, target *server, header http.Header) (*http.Request, error) {
	outgoing, err := http.NewRequestWithContext(ctx, r.method, target.url+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	outgoing.URL.RawQuery = r.options.query().Encode()
	outgoing.Header = header
	if r.body != nil {
		header.Set("Content-Type", cmp.Or(r.mediaType, jsonType))
	}
	// When a reused connection breaks, net/http silently resends a request whose header map has the
	// exact key "Idempotency-Key". That suits reads, but would hide that a write may have been applied.
	if !r.writes {
		header[idempotencyHeader] = nil
	} else if key, ok := header[idempotencyHeader]; ok {
		delete(header, idempotencyHeader)
		header[strings.ToLower(idempotencyHeader)] = key
	}
	return outgoing, nil
}

// timedBody limits each read instead of the whole transfer, so a slow link or consumer is not a failure.
type timedBody struct {
	body    io.ReadCloser
	timeout time.Duration
	cancel  context.CancelCauseFunc
}

func (b *timedBody) Read(buffer []byte) (int, error) {
	timer := time.AfterFunc(b.timeout, func() { b.cancel(errNoResponse) })
	defer timer.Stop()
	return b.body.Read(buffer)
}

func (b *timedBody) Close() error {
	b.cancel(nil)
	return b.body.Close()
}

func (r *response) hasSiblings() bool {
	return r.status == http.StatusMultipleChoices && r.header.Get("Atoll-Context") != ""
}

func (r *response) parseRejection(writes bool) *Error {
	var problem struct {
		Reason Reason
		Detail *string
	}
	if json.Unmarshal(r.body, &problem) == nil && problem.Reason != "" && problem.Detail != nil {
		return &Error{Reason: problem.Reason, Detail: *problem.Detail, Status: r.status, Problem: r.body}
	}
	// The response is from a proxy, which may have forwarded the request.
	reason := ErrUnreachable
	if r.status < http.StatusInternalServerError {
		reason = ErrUnexpectedAnswer
	} else if writes {
		reason = ErrOutcomeUnknown
	}
	err := errorf(reason, "%s returned HTTP %d: %.200q", r.server.url, r.status, r.body)
	err.Status = r.status
	return err
}

func (r *response) decode(data []byte, result any) *Error {
	if err := json.Unmarshal(data, result); err != nil {
		return errorf(ErrUnexpectedAnswer, "cannot decode the response of %s: %w", r.server.url, err)
	}
	return nil
}

// etagOf removes the quotes, to match the ETags in response bodies.
func etagOf(header http.Header) string {
	return strings.Trim(strings.TrimPrefix(header.Get("ETag"), "W/"), `"`)
}

// Path patterns for newRequest.
const (
	keysPath = "/v1/collections/{}/keys"
	keyPath  = keysPath + "/{}"
)

// newRequest validates the options, and replaces each {} in the path with a segment.
func newRequest(method, path string, given []Option, accepted []string, segments ...string) (*request, error) {
	parsed, err := parseOptions(given, accepted)
	if err != nil {
		return nil, err
	}
	for _, segment := range segments {
		if segment == "" || segment == "." || segment == ".." {
			return nil, errorf(ErrInvalidKey, `%q is not valid in a URL path: use a batch to write the keys "." and ".."`, segment)
		}
		if err := checkUTF8(segment); err != nil {
			return nil, err
		}
		path = strings.Replace(path, "{}", url.PathEscape(segment), 1)
	}
	return &request{method: method, path: path, options: parsed}, nil
}

// checkUTF8 rejects strings in which encoding/json would replace bytes, making different keys equal.
func checkUTF8(texts ...string) error {
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return invalid("%.100q is not valid UTF-8", text)
		}
	}
	return nil
}

// checkHeader rejects what net/http would report like a failed server.
func checkHeader(name, value string, reason Reason) *Error {
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if strings.TrimSpace(value) == "" || len(value) > 16384 || strings.ContainsFunc(value, isUnprintable) {
		return errorf(reason, "%s must consist of 1 to 16,384 printable ASCII characters", name)
	}
	return nil
}

// Behavior that the conformance suite in tests/sdk cannot express.

package atoll

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const receiptBody = `{"session": "s"}`

func TestInvalidArgumentsSendNothing(t *testing.T) {
	c := mocked(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("sent %s %s", r.Method, r.URL) })
	ctx := t.Context()
	for name, err := range map[string]error{
		"NaN":                 errorOf(c.Patch(ctx, "c", "k", map[string]any{"n": math.NaN()})),
		"bytes as a patch":    errorOf(c.Patch(ctx, "c", "k", []byte("{}"))),
		"nil item":            errorOf(c.Put(ctx, "c", "k", (*Item)(nil))),
		"deleted sibling":     errorOf(c.Put(ctx, "c", "k", Sibling{Deleted: true})),
		"zero TTL":            errorOf(c.Put(ctx, "c", "k", 1, WithExpiresAfter(0))),
		"inapplicable option": errorOf(c.Delete(ctx, "c", "k", WithPrefix(""))),
		"invalid UTF-8 read":  errorOf(c.Get(ctx, "c", "\xff")),
		"invalid UTF-8 write": errorOf(c.Batch(ctx, []Op{OpPut("c", "\xff", 1)})),
		"zero expiry time":    errorOf(c.Batch(ctx, []Op{OpTouch("c", "k", WithExpiresAt(time.Time{}))})),
		"zero operation":      errorOf(c.Batch(ctx, []Op{{}})),
		"zero resolution":     errorOf(c.Settle(ctx, "c", Resolution{})),
		"no regions":          errorOf(New(Config{})),
		"no scheme":           errorOf(New(Config{Regions: [][]string{{"localhost:7400"}}})),
	} {
		t.Run(name, func(t *testing.T) { wantError(t, err, ErrInvalidArgument) })
	}
}

func TestValuesAreSentExactly(t *testing.T) {
	type annotated struct {
		*Item
		N int
	}
	var got string
	c := mocked(t, func(w http.ResponseWriter, r *http.Request) {
		got = r.Header.Get("Content-Type") + " " + string(must(io.ReadAll(r.Body)))
		io.WriteString(w, receiptBody)
	})
	for want, value := range map[string]any{
		`application/json 9223372036854775807`: int64(math.MaxInt64),
		`application/json "<p>"`:               "<p>",
		`application/json [1]`:                 json.RawMessage("[1]"),
		`application/json 2`:                   &Item{Key: "k", Value: Value{JSON: []byte("2")}},
		`application/octet-stream `:            []byte(nil),
		`application/json {"N":3}`:             annotated{N: 3},
		`text/plain a`:                         Sibling{Value: Value{Bytes: []byte("a"), MediaType: "text/plain"}},
	} {
		if must(c.Put(t.Context(), "c", "k", value)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestALostResponseOnAReusedConnectionIsAnUnknownOutcome(t *testing.T) {
	var deletes atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			if deletes.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, `{"reason": "NotFound", "detail": ""}`)
	}))
	defer server.Close()
	c := open(t, Config{Regions: [][]string{{server.URL}}})
	must(c.Count(t.Context(), "c"))
	_, err := c.Delete(t.Context(), "c", "k")
	wantError(t, err, ErrOutcomeUnknown)
	if errors.Is(err, ErrNotFound) {
		t.Errorf("%v also matches the last attempt's reason", err)
	}
}

func TestAProxyResponseIsNotASuccess(t *testing.T) {
	for status, want := range map[int]Reason{http.StatusFound: ErrUnexpectedAnswer, http.StatusOK: ErrOutcomeUnknown} {
		c := mocked(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/login")
			w.WriteHeader(status)
			io.WriteString(w, "<html>")
		})
		wantError(t, errorOf(c.Delete(t.Context(), "c", "k")), want)
	}
	c := mocked(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"status": "maintenance"}`) })
	wantError(t, errorOf(c.Put(t.Context(), "c", "k", 1)), ErrOutcomeUnknown)
}

func TestContextAndCallbackErrorsReachTheCaller(t *testing.T) {
	c := mocked(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"items": [{}]}`) })
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	wantError(t, errorOf(c.Put(expired, "c", "k", 1)), ErrTimeout, context.DeadlineExceeded)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	wantError(t, errorOf(c.Put(cancelled, "c", "k", 1)), ErrCancelled, context.Canceled)
	soldOut := errors.New("sold out")
	wantError(t, errorOf(c.Update(t.Context(), "c", "k", func(*Item) (any, error) { return 1, soldOut })), soldOut)
}

func TestOnlyTheOriginalClientClosesThePool(t *testing.T) {
	c := mocked(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") })
	user := c.WithSession("")
	user.Close()
	must(c.Count(t.Context(), "c"))
	c.Close()
	wantError(t, errorOf(user.Count(t.Context(), "c")), ErrCancelled)
}

func TestATruncatedFeedResumesAfterItsLastCompleteLine(t *testing.T) {
	// The first line is longer than a bufio.Scanner accepts.
	bodies := map[string]string{
		"":  fmt.Sprintf("{\"cursor\": \"a\", \"value\": \"%100000s\"}\n\n{\"cur", ""),
		"a": "{\"cursor\": \"b\"}\n",
	}
	c := mocked(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, bodies[r.URL.Query().Get("since")]) })
	changes := c.Changes(t.Context(), WithLimit(3))
	for range 2 {
		var cursors []string
		for change, err := range changes {
			cursors = append(cursors, must(change, err).Cursor)
		}
		if !slices.Equal(cursors, []string{"a", "b"}) {
			t.Errorf("got %q, want a and b", cursors)
		}
	}
}

func TestTheSessionCoversAllConcurrentWrites(t *testing.T) {
	var writes atomic.Uint64
	c := mocked(t, func(w http.ResponseWriter, _ *http.Request) {
		n := writes.Add(1)
		v := vector{head: [headBytes]byte{1}, sequences: map[uint64]uint64{n % 2: 100 - n}}
		w.Header().Set("Atoll-Session", v.token())
		io.WriteString(w, receiptBody)
	})
	var group sync.WaitGroup
	for range 20 {
		group.Add(1)
		go func() {
			defer group.Done()
			must(c.Put(t.Context(), "c", "k", 1))
		}()
	}
	group.Wait()
	if got, want := parseVector(c.Session()).sequences, (map[uint64]uint64{0: 98, 1: 99}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestABindingSuppliesTheCAAndTheCurrentToken(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"session": "s", "key": %q}`, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	directory := t.TempDir()
	t.Setenv("SERVICE_BINDING_ROOT", filepath.Dir(directory))
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("type", "atoll")
	write("uri", server.URL)
	write("username", "shop.cart")
	write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	wantError(t, errorOf(LoadBinding("other")), ErrInvalidArgument)
	c := open(t, must(LoadBinding("cart")))
	for _, token := range []string{"first", "rotated"} {
		write("password", token)
		if got := must(c.Create(t.Context(), "c", 1)); got != "Bearer "+token {
			t.Errorf("got %q, want the token %q", got, token)
		}
	}

	// Without the CA the handshake fails, so the write was certainly not applied.
	untrusting := open(t, Config{Regions: [][]string{{server.URL}}, Timeout: time.Nanosecond})
	wantError(t, errorOf(untrusting.Create(t.Context(), "c", 1)), ErrUnreachable)
}

func TestATLSConfigurationForHTTP2IsAccepted(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, receiptBody) }))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	config := server.Client().Transport.(*http.Transport).TLSClientConfig
	config.NextProtos = []string{"h2", "http/1.1"}
	c := open(t, Config{Regions: [][]string{{server.URL}}, TLS: config})
	wantError(t, errorOf(c.Put(t.Context(), "c", "k", 1)), nil)
}

// handlerTransport calls a handler without a socket.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	h(recorder, r)
	return recorder.Result(), nil
}

func mocked(t *testing.T, handler handlerTransport) *Client {
	return open(t, Config{Regions: [][]string{{"http://127.0.0.1"}}, Transport: handler})
}

func open(t *testing.T, config Config) *Client {
	c := must(New(config))
	t.Cleanup(c.Close)
	return c
}

func wantError(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf(_ any, err error) error { return err }

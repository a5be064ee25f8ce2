package atoll

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAStalledResponseTimesOut(t *testing.T) {
	for pause, want := range map[time.Duration]error{responseTimeout / 2: nil, 2 * responseTimeout: ErrUnreachable} {
		synctest.Test(t, func(t *testing.T) {
			c := open(t, Config{Regions: [][]string{{"http://127.0.0.1"}}, Transport: slowTransport(pause)})
			wantError(t, errorOf(c.Count(t.Context(), "c")), want)
		})
	}
}

// slowTransport pauses before each byte of the response body.
type slowTransport time.Duration

func (pause slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	reader, writer := io.Pipe()
	go func() {
		for _, b := range []byte(`{"count": 1}`) {
			if sleep(r.Context(), time.Duration(pause)); r.Context().Err() != nil {
				break
			}
			writer.Write([]byte{b})
		}
		writer.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: reader}, nil
}

func TestOnlyAStalledUploadTimesOut(t *testing.T) {
	for link, want := range map[uploadTransport]error{
		{perChunk: responseTimeout / 2}:                      nil,
		{perChunk: 2 * responseTimeout}:                      ErrOutcomeUnknown,
		{buffered: 5 * responseTimeout, answersProbes: true}: nil,
		{buffered: time.Hour, answersProbes: true}:           ErrOutcomeUnknown,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := open(t, Config{Regions: [][]string{{"http://127.0.0.1"}}, Transport: link})
			wantError(t, errorOf(c.Put(t.Context(), "c", "k", make([]byte, 1<<20))), want)
		})
	}
}

// uploadTransport pauses after each chunk of the request body, and again before it responds.
type uploadTransport struct {
	perChunk, buffered time.Duration
	answersProbes      bool
}

func (link uploadTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPut {
		for err := error(nil); err == nil; sleep(r.Context(), link.perChunk) {
			_, err = io.CopyN(io.Discard, r.Body, smallUploadBytes)
		}
		sleep(r.Context(), link.buffered)
	} else if !link.answersProbes {
		return nil, io.EOF
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"session": "s"}`))}, r.Context().Err()
}

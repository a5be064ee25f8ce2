//go:build go1.25

package atoll

import (
	"io"
	"net/http"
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

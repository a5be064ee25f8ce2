// Ends a request whose upload makes no progress. A slow upload is not a failure.

package atoll

import (
	"context"
	"io"
	"net/http"
	"time"
)

const (
	// A small body stays unwrapped, so that net/http sends it together with the headers.
	smallUploadBytes = 1 << 15
	// minUploadBytesPerSecond bounds the wait for a server that still responds to probes.
	minUploadBytesPerSecond = 4000
)

// watchUpload calls onStall after timeout without progress, unless stop is called first. The buffers
// of sockets and proxies hide progress, so a large upload also continues while isAlive returns true.
func watchUpload(outgoing *http.Request, timeout time.Duration, isAlive func() bool, onStall func()) (stop func()) {
	if outgoing.ContentLength <= smallUploadBytes {
		timer := time.AfterFunc(timeout, onStall)
		return func() { timer.Stop() }
	}
	progress := make(chan struct{}, 1)
	outgoing.Body = reportingBody{outgoing.Body, progress}
	probeUntil := time.Now().Add(time.Duration(outgoing.ContentLength/minUploadBytesPerSecond) * time.Second)
	waiting, stop := context.WithCancel(outgoing.Context())
	go func() {
		for waiting.Err() == nil {
			select {
			case <-waiting.Done():
			case <-progress:
			case now := <-time.After(timeout):
				continues := now.Before(probeUntil) && isAlive()
				if !continues && len(progress) == 0 && waiting.Err() == nil {
					onStall()
					return
				}
			}
		}
	}()
	return stop
}

// reportingBody signals each read, which shows that the transport has sent the previous bytes.
type reportingBody struct {
	io.ReadCloser
	progress chan<- struct{}
}

func (b reportingBody) Read(buffer []byte) (int, error) {
	select {
	case b.progress <- struct{}{}:
	default:
	}
	return b.ReadCloser.Read(buffer[:min(len(buffer), smallUploadBytes)])
}

// Responses that consist of one JSON object per line.

package atoll

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"time"
)

const (
	reconnectPause = 200 * time.Millisecond
	// An idle stream sends an empty line every 20 s.
	heartbeatTimeout = 45 * time.Second
	// A subscription has a heartbeat every 5 s.
	subscriptionTimeout = 20 * time.Second
)

// stream yields each line, and sends the request again after a lost connection. To resume instead of
// restarting, yield must update the request's "since".
func stream[T any](ctx context.Context, c *Client, req *request, yield func(T) bool) error {
	req.streams = true
	for {
		res, err := c.send(ctx, req)
		if err != nil {
			return err
		}
		if cursor := res.header.Get("Atoll-Cursor"); cursor != "" {
			req.options["since"] = cursor
		}
		// A subscription's cursor replaces the session, which would wait for the writes of a failed region.
		req.omitsSession = req.isSubscription()
		if done, err := readLines(res, req.options.has("follow") || req.isSubscription(), yield); done {
			return err
		}
		if err := interruption(ctx); err != nil {
			return err
		}
		c.route.skip(res.server, time.Now())
		sleep(ctx, reconnectPause)
	}
}

func readLines[T any](res *response, follow bool, yield func(T) bool) (done bool, err error) {
	defer res.stream.Close()
	reader := bufio.NewReader(res.stream)
	for {
		line, err := reader.ReadBytes('\n')
		if err != nil {
			if err == io.EOF && len(line) > 0 && line[0] != '{' {
				return true, errorf(ErrUnexpectedAnswer, "%s returned %.200q instead of JSON lines", res.server.url, line)
			}
			return err == io.EOF && len(line) == 0 && !follow, nil
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var row T
		if err := res.decode(line, &row); err != nil {
			return true, err
		}
		if !yield(row) {
			return true, nil
		}
	}
}

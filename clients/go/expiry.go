package atoll

import (
	"bytes"
	"time"
)

// wireItem is an Item as it appears in a response body.
type wireItem struct {
	Item
	Expiry expiryTime `json:"expiresAt"`
}

func (w wireItem) item(causalContext string) *Item {
	w.ExpiresAt, w.Context = time.Time(w.Expiry), causalContext
	return &w.Item
}

// latestTime is the latest time that servers accept.
const latestTime = "9999-12-30T22:00:00.000Z"

// expiryTime ends at latestTime. Nodes before 0.4.0 can report a later expiry, which a Redis client
// has set, and which could be neither written back nor encoded as JSON.
type expiryTime time.Time

func (e *expiryTime) UnmarshalText(text []byte) error {
	if bytes.IndexByte(text, '-') > len("9999") || (bytes.HasPrefix(text, []byte("9999")) && string(text) > latestTime) {
		text = []byte(latestTime)
	}
	return (*time.Time)(e).UnmarshalText(text)
}

package atoll

import (
	"strconv"
	"strings"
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

// expiryTime accepts years after 9999, which a Redis client can set and time.Parse rejects.
type expiryTime time.Time

func (e *expiryTime) UnmarshalText(text []byte) error {
	digits, rest, _ := strings.Cut(string(text), "-")
	year, err := strconv.Atoi(digits)
	if err != nil {
		return err
	}
	inLeapYear, err := time.Parse(time.RFC3339, "2000-"+rest)
	*e = expiryTime(inLeapYear.AddDate(year-2000, 0, 0))
	return err
}

// Converts the SDK's results to the protocol's.

package main

import (
	"errors"
	"iter"

	"atoll.dev/atoll"
)

func encode(result any) any {
	switch r := result.(type) {
	case atoll.Value:
		if r.Bytes != nil {
			return object{"bytes": each(r.Bytes, func(b byte) int { return int(b) })}
		}
		return r.JSON
	case *atoll.Item:
		return encodeItem(r)
	case []*atoll.Item:
		return each(r, encodeItem)
	case atoll.Page:
		return object{"items": encode(r.Items), "next": nullIfEmpty(r.Next), "scanned": r.Scanned, "index": nullIfEmpty(r.Index)}
	case atoll.Change:
		change := as[object](r)
		change["item"] = encodeItem(r.Item)
		if r.Writes != nil {
			change["writes"] = each(r.Writes, func(w atoll.Write) object {
				return object{"op": w.Op, "path": w.Path, "value": encode(w.Value), "mediaType": nullIfEmpty(w.MediaType)}
			})
		}
		return change
	case atoll.FeedEvent:
		event := encode(r.Change).(object)
		event["event"], event["time"] = r.Event, r.Time
		return event
	}
	return result
}

func encodeItem(item *atoll.Item) object {
	if item == nil {
		return nil
	}
	encoded := object{
		"key":       item.Key,
		"etag":      nullIfEmpty(item.ETag),
		"context":   nullIfEmpty(item.Context),
		"mediaType": nullIfEmpty(item.MediaType),
		"deleted":   item.Deleted,
		"expires":   nil,
	}
	if !item.ExpiresAt.IsZero() {
		encoded["expires"] = item.ExpiresAt.UnixMilli()
	}
	if len(item.Siblings) > 0 {
		encoded["siblings"] = each(item.Siblings, func(s atoll.Sibling) any { return encode(s.Value) })
	} else {
		encoded["value"] = encode(item.Value)
	}
	return encoded
}

func collect[T any](results iter.Seq2[T, error], take int) (any, error) {
	taken := []any{}
	for result, err := range results {
		if err != nil {
			return nil, err
		}
		if taken = append(taken, encode(result)); len(taken) == take {
			break
		}
	}
	return taken, nil
}

func optional(result any, err error) (any, error) {
	if errors.Is(err, atoll.ErrNotFound) {
		return nil, nil
	}
	return result, err
}

func nullIfEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func each[T, U any](values []T, convert func(T) U) []U {
	converted := make([]U, len(values))
	for i, v := range values {
		converted[i] = convert(v)
	}
	return converted
}

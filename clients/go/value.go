package atoll

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"time"
)

const jsonType = "application/json"

// Value is a stored value: either JSON, or Bytes with a MediaType. Writes accept a Value as it is.
type Value struct {
	JSON      json.RawMessage `json:"value,omitzero"`
	Bytes     []byte          `json:"valueBase64,omitzero"`
	MediaType string          `json:"mediaType,omitzero"`
}

// Item is a key that exists.
type Item struct {
	Key string `json:"key"`
	// Value is empty if a Register has several concurrent values.
	Value
	// Siblings are the concurrent versions, if the collection keeps them.
	Siblings []Sibling `json:"siblings,omitzero"`
	// ETag is for [IfMatch]. It is empty in the change feed, and in listings from nodes before 0.4.0.
	ETag string `json:"etag,omitzero"`
	// Context is for [WithCausalContext].
	Context string `json:"context,omitzero"`
	// ExpiresAt is zero if the key does not expire.
	ExpiresAt time.Time `json:"expiresAt,omitzero"`
	// Deleted marks a soft-deleted Document in a listing.
	Deleted bool `json:"deleted,omitzero"`
}

// Sibling is one of several concurrent versions.
type Sibling struct {
	Value
	Region  string `json:"region"`
	Deleted bool   `json:"deleted,omitzero"`
	// Field is the JSON Pointer of a field of a Document or Map, or empty for the whole value.
	Field string `json:"field,omitzero"`
}

// Decode is like [Value.Decode], but returns [ErrSiblings] if there are several values to choose from.
func (i Item) Decode(target any) error {
	if !i.exists() && len(i.Siblings) > 0 {
		return errorf(ErrSiblings, "%q has %d concurrent values: read Siblings, or call Resolve", i.Key, len(i.Siblings))
	}
	return i.Value.Decode(target)
}

// Decode unmarshals JSON into target, or copies bytes into a *[]byte or *string.
func (v Value) Decode(target any) error {
	if !v.exists() {
		return errorf(ErrNotFound, "this version has no value")
	}
	if v.JSON != nil {
		return json.Unmarshal(v.JSON, target)
	}
	switch target := target.(type) {
	case *[]byte:
		*target = bytes.Clone(v.Bytes)
	case *string:
		*target = string(v.Bytes)
	default:
		return invalid("cannot decode %s into %T: pass a *[]byte or *string", v.MediaType, target)
	}
	return nil
}

func (v Value) exists() bool { return v.JSON != nil || v.Bytes != nil }

// stored is promoted to Item and Sibling, so writing one of those stores only its value.
func (v Value) stored() Value { return v }

// encodeValue converts an argument to a Value. Bytes are copied, because a transport can still read
// them after the call has returned.
func encodeValue(value any, mediaType string) (Value, error) {
	switch typed := value.(type) {
	case []byte:
		return Value{Bytes: append([]byte{}, typed...), MediaType: cmp.Or(mediaType, "application/octet-stream")}, nil
	case Value, *Value, Item, *Item, Sibling, *Sibling, ConflictVersion, *ConflictVersion:
		// A caller's struct that embeds one of these has the method too, but would lose its other fields.
		holder := typed.(interface{ stored() Value })
		if reflect.ValueOf(value).IsZero() || !holder.stored().exists() {
			return Value{}, invalid("the %T has no value to write", value)
		}
		v := holder.stored()
		if v.JSON == nil {
			return encodeValue(v.Bytes, cmp.Or(mediaType, v.MediaType))
		}
		value = v.JSON
	case string:
		if err := checkUTF8(typed); err != nil {
			return Value{}, err
		}
	}
	if mediaType != "" && !isJSON(mediaType) {
		return Value{}, invalid("a media type applies only to []byte: encode the value, or omit WithMediaType to store JSON")
	}
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return Value{}, invalid("the value cannot be represented in JSON: %w", err)
	}
	return Value{JSON: bytes.TrimSpace(buffer.Bytes())}, nil
}

// encodeJSON is for arguments that cannot be bytes.
func encodeJSON(value any) (json.RawMessage, error) {
	encoded, err := encodeValue(value, "")
	if encoded.Bytes != nil {
		return nil, invalid("this call does not accept bytes: use json.RawMessage for encoded JSON")
	}
	return encoded.JSON, err
}

func isJSON(mediaType string) bool {
	essence, _, _ := strings.Cut(mediaType, ";")
	return strings.EqualFold(strings.TrimSpace(essence), jsonType)
}

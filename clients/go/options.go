package atoll

import (
	"fmt"
	"time"
)

// Option modifies a call. A call fails before sending anything if an option does not apply to it.
// The zero Option has no effect, and the last of a repeated option applies.
type Option struct {
	name  string
	value any
	err   error
}

// Consistency is how current a read must be.
type Consistency string

// The consistency levels.
const (
	ConsistencyLeader  Consistency = "leader"
	ConsistencySession Consistency = "session"
	ConsistencyAny     Consistency = "any"
	ConsistencyHome    Consistency = "home"
)

// WriteConcern is how many regions must have a write: one of the constants, or "regions=N".
type WriteConcern string

// The named write concerns.
const (
	WriteConcernRegion   WriteConcern = "region"
	WriteConcernMajority WriteConcern = "majority"
	WriteConcernAll      WriteConcern = "all"
)

// WithTraceparent passes a W3C trace context. Every call accepts it.
func WithTraceparent(traceparent string) Option {
	return headerOption("traceparent", traceparent, ErrInvalidHeader)
}

// WithConsistency sets how current a read must be. Every read accepts it.
func WithConsistency(level Consistency) Option {
	return headerOption("consistency", string(level), ErrInvalidHeader)
}

// WithWriteConcern waits until more regions have a write. Every write accepts it.
func WithWriteConcern(concern WriteConcern) Option {
	return headerOption("writeConcern", string(concern), ErrInvalidHeader)
}

// IfMatch writes only if the key has this ETag or, for "*", exists. An empty ETag is an error.
func IfMatch(etag string) Option {
	if etag == "" {
		return Option{err: errorf(ErrInvalidHeader, "IfMatch has no ETag: use Get, because changes, and listings from nodes before 0.4.0, have none")}
	}
	return headerOption("ifMatch", etag, ErrInvalidHeader)
}

// IfAbsent writes only if the key does not exist.
func IfAbsent() Option { return Option{name: "ifNoneMatch", value: "*"} }

// WithCausalContext replaces only the versions that were read with this [Item.Context].
func WithCausalContext(token string) Option { return headerOption("context", token, ErrInvalidToken) }

// WithIdempotencyKey identifies a write across calls. By default, each call generates a key.
func WithIdempotencyKey(key string) Option {
	return headerOption("idempotencyKey", key, ErrInvalidHeader)
}

// WithExpiresAfter sets the key's time to live, in whole milliseconds.
func WithExpiresAfter(ttl time.Duration) Option {
	if ttl < time.Millisecond {
		return Option{err: invalid("the expiry must be at least 1ms, not %v: use WithoutExpiry for none", ttl)}
	}
	return Option{name: "expiresAfter", value: fmt.Sprintf("%dms", ttl.Milliseconds())}
}

// WithExpiresAt sets the key's expiry time. Only an [Op] accepts it.
func WithExpiresAt(t time.Time) Option { return timeOption("expiresAt", t) }

// WithoutExpiry removes the key's expiry.
func WithoutExpiry() Option { return Option{name: "expiresAfter", value: "never"} }

// WithMediaType describes a []byte value. Default: application/octet-stream.
func WithMediaType(mediaType string) Option {
	return headerOption("mediaType", mediaType, ErrInvalidHeader)
}

// WithDeleted includes soft-deleted Documents in a Get or a listing.
func WithDeleted() Option { return Option{name: "deleted", value: true} }

// WithSiblings makes Get return all concurrent versions, regardless of the conflict policy.
func WithSiblings() Option { return Option{name: "siblings", value: true} }

// WithPrefix restricts a listing or the change feed to keys with this prefix.
func WithPrefix(prefix string) Option { return optionalString("prefix", prefix) }

// WithStart starts a listing at a key or at [Page.Next]. An empty string means the beginning.
func WithStart(start string) Option { return optionalString("start", start) }

// WithEnd ends a listing before this key. An empty string means no bound.
func WithEnd(key string) Option { return stringOption("end", key) }

// WithReverse lists in descending order.
func WithReverse() Option { return Option{name: "reverse", value: true} }

// WithField selects the secondary index of a listing, such as "/email", or the field to settle.
func WithField(pointer string) Option { return stringOption("field", pointer) }

// WithEquals lists the Documents whose indexed field is this string, number, boolean or nil.
func WithEquals(value any) Option { return scalarOption("equals", value) }

// WithFrom sets an inclusive lower bound on an indexed field.
func WithFrom(value any) Option { return scalarOption("from", value) }

// WithTo sets an inclusive upper bound on an indexed field.
func WithTo(value any) Option { return scalarOption("to", value) }

// WithLimit bounds the total number of results. With 0, an iterator yields nothing.
func WithLimit(n int) Option { return countOption("limit", n, 0) }

// WithPageSize bounds the number of results for each request.
func WithPageSize(n int) Option { return countOption("pageSize", n, 1) }

// WithCollection restricts changes, conflicts or advice to one collection.
func WithCollection(name string) Option { return optionalString("collection", name) }

// WithSince starts the change feed after a cursor, after a session token, or at "now". For the
// ledger, it takes an RFC 3339 time or a page token. An empty string means the beginning.
func WithSince(position string) Option { return optionalString("since", position) }

// WithValues sets whether results have values. By default, conflicts do and changes do not.
func WithValues(include bool) Option { return Option{name: "values", value: include} }

// WithWrites adds what each change wrote to the change feed.
func WithWrites() Option { return Option{name: "writes", value: true} }

// WithFollow waits for new changes or conflicts until the context ends.
func WithFollow() Option { return Option{name: "follow", value: true} }

// WithKind selects conflicts by [Conflict.Kind].
func WithKind(kind string) Option { return stringOption("kind", kind) }

// WithState selects "open" or "resolved" conflicts.
func WithState(state string) Option { return stringOption("state", state) }

// WithKey restricts a search of the ledger to one key.
func WithKey(key string) Option { return stringOption("key", key) }

// WithSearch searches the ledger for part of a key or field, or for a whole ID.
func WithSearch(text string) Option { return optionalString("search", text) }

// WithDetectedFrom searches for conflicts that were detected at or after this time.
func WithDetectedFrom(t time.Time) Option { return timeOption("detectedFrom", t) }

// WithDetectedTo searches for conflicts that were detected before this time.
func WithDetectedTo(t time.Time) Option { return timeOption("detectedTo", t) }

// WithOrder starts a search with the "newest" conflict, which is the default, or the "oldest".
func WithOrder(order string) Option { return stringOption("order", order) }

// WithIDs previews exactly these conflicts, instead of the results of a search.
func WithIDs(ids ...string) Option { return listOption("ids", ids) }

// WithPlaces settles only these conflicts, unless they have changed. A nil slice is an error.
func WithPlaces(places []Place) Option {
	if places == nil {
		return Option{err: invalid("places is nil: omit WithPlaces to resolve all conflicts of the collection")}
	}
	return Option{name: "places", value: places}
}

// WithDryRun makes Settle report what it would resolve, and write nothing.
func WithDryRun() Option { return Option{name: "dryRun", value: true} }

// AsText makes GetText return the named Y.Text as plain text.
func AsText(name string) Option { return stringOption("text", name) }

// AsXML makes GetText return the named Y.XmlFragment as XML.
func AsXML(name string) Option { return stringOption("xml", name) }

// AsMap makes GetText return the named Y.Map as JSON.
func AsMap(name string) Option { return stringOption("map", name) }

// AsArray makes GetText return the named Y.Array as JSON.
func AsArray(name string) Option { return stringOption("array", name) }

// AsVersions makes GetText return the Text's history as JSON.
func AsVersions() Option { return Option{name: "versions", value: true} }

// AsOf makes GetText read the Text as it was at a point in time.
func AsOf(t time.Time) Option { return timeOption("at", t) }

func headerOption(name, value string, reason Reason) Option {
	if err := checkHeader(name, value, reason); err != nil {
		return Option{err: err}
	}
	return Option{name: name, value: value}
}

func stringOption(name, value string) Option {
	return Option{name: name, value: value, err: checkUTF8(value)}
}

func optionalString(name, value string) Option {
	if value == "" {
		return Option{name: name}
	}
	return stringOption(name, value)
}

func countOption(name string, n, least int) Option {
	if n < least {
		return Option{err: invalid("%s must be at least %d, not %d", name, least, n)}
	}
	return Option{name: name, value: n}
}

func timeOption(name string, t time.Time) Option {
	if t.IsZero() {
		return Option{err: invalid("%s is the zero time: pass a time, or omit the option", name)}
	}
	return Option{name: name, value: t.UTC().Format("2006-01-02T15:04:05.000Z")}
}

func scalarOption(name string, value any) Option {
	data, err := encodeJSON(value)
	if err == nil && (data[0] == '[' || data[0] == '{') {
		err = invalid("%s must be a string, a number, a boolean or nil", name)
	}
	return Option{name: name, value: string(data), err: err}
}

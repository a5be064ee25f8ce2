// Which options each method accepts, and how they are sent.

package atoll

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

var (
	callOptions      = []string{"traceparent"}
	readOptions      = extend(callOptions, "consistency")
	getOptions       = extend(readOptions, "deleted", "siblings")
	textOptions      = extend(readOptions, "text", "map", "array", "xml", "at", "versions")
	rangeOptions     = extend(readOptions, "from", "to", "start", "reverse", "filter")
	findOptions      = extend(rangeOptions, "limit", "pageSize", "fields")
	countOptions     = extend(rangeOptions, "prefix", "end", "deleted", "field", "equals")
	pageOptions      = extend(countOptions, "limit", "fields")
	keysOptions      = extend(countOptions, "limit", "pageSize")
	listOptions      = extend(pageOptions, "pageSize")
	adviceOptions    = extend(readOptions, "collection", "since")
	changesOptions   = extend(adviceOptions, "prefix", "values", "writes", "follow", "limit")
	subscribeOptions = extend(readOptions, "since", "prefix", "writes", "follow")
	conflictsOptions = extend(adviceOptions, "kind", "state", "values", "follow", "limit", "pageSize")
	searchOptions    = extend(readOptions, "kind", "state", "key", "search", "detectedFrom", "detectedTo", "order", "since", "limit")

	bulkOptions         = []string{"traceparent", "writeConcern"}
	writeOptions        = extend(bulkOptions, "ifMatch", "ifNoneMatch", "context", "expiresAfter", "idempotencyKey")
	keyWriteOptions     = extend(writeOptions, "if")
	createOptions       = extend(writeOptions, "mediaType")
	putOptions          = extend(keyWriteOptions, "mediaType")
	updateOptions       = extend(bulkOptions, "consistency", "expiresAfter")
	deletePrefixOptions = extend(bulkOptions, "pageSize", "idempotencyKey")
	settleOptions       = extend(bulkOptions, "kind", "field", "places", "since", "pageSize", "dryRun")

	operationOptions    = []string{"if", "ifMatch", "ifNoneMatch", "context", "expiresAfter", "expiresAt"}
	putOperationOptions = extend(operationOptions, "mediaType")
)

const idempotencyHeader = "Idempotency-Key"

var headerNames = map[string]string{
	"consistency":    "Atoll-Consistency",
	"context":        "Atoll-Context",
	"expiresAfter":   "Atoll-Expires-After",
	"idempotencyKey": idempotencyHeader,
	"ifMatch":        "If-Match",
	"ifNoneMatch":    "If-None-Match",
	"traceparent":    "Traceparent",
	"writeConcern":   "Atoll-Write-Concern",
}

// parameterNames lists the options whose query parameter has another name.
var parameterNames = map[string]string{"detectedFrom": "from", "detectedTo": "to"}

// options holds the validated options of one call, by name.
type options map[string]any

func parseOptions(given []Option, accepted []string) (options, error) {
	parsed := options{}
	for _, option := range given {
		switch {
		case option.err != nil:
			return nil, option.err
		case option.name == "":
		case !slices.Contains(accepted, option.name):
			return nil, invalid("the option %s does not apply to this call. Use one of %s", option.name, strings.Join(accepted, ", "))
		case option.value == nil:
			delete(parsed, option.name)
		default:
			parsed[option.name] = option.value
		}
	}
	return parsed, nil
}

func (o options) has(name string) bool { return o[name] != nil }

// only returns a copy with the named options.
func (o options) only(names []string) options {
	subset := options{}
	for _, name := range names {
		if o.has(name) {
			subset[name] = o[name]
		}
	}
	return subset
}

// splitLimit returns the caller's total limit, and makes the page size the request's limit.
func (o options) splitLimit() int {
	total := take(o, "limit", math.MaxInt)
	if o.has("pageSize") {
		o["limit"] = take(o, "pageSize", 0)
	}
	return total
}

func (o options) header() http.Header {
	header := http.Header{}
	for name, value := range o {
		if key, ok := headerNames[name]; ok {
			header.Set(key, fmt.Sprint(value))
		}
	}
	return header
}

func (o options) query() url.Values {
	query := url.Values{}
	for name, value := range o {
		if _, ok := headerNames[name]; !ok {
			query.Set(cmp.Or(parameterNames[name], name), fmt.Sprint(value))
		}
	}
	return query
}

// take removes an option, and returns its value or the fallback.
func take[T any](o options, name string, fallback T) T {
	value, ok := o[name].(T)
	if !ok {
		return fallback
	}
	delete(o, name)
	return value
}

func extend(names []string, more ...string) []string { return slices.Concat(names, more) }

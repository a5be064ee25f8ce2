// Filters, projections and selector conditions.

package atoll

import (
	"regexp"
	"strings"
)

// Selector describes Documents, as in Selector{"price": Selector{"$lt": 50}}.
type Selector = map[string]any

// If writes only if the Document exists and matches. The selector is a [Selector], or another
// value that encodes as a JSON object. Nil is an error.
func If(selector any) Option { return selectorOption("if", selector) }

// WithFilter lists or counts only the Documents that match a selector. See [If].
func WithFilter(selector any) Option { return selectorOption("filter", selector) }

// WithFields lists only these fields of each Document, such as "place.row".
func WithFields(names ...string) Option { return listOption("fields", names) }

// jsonText is text in a query, and JSON in a body.
type jsonText string

func (t jsonText) MarshalJSON() ([]byte, error) { return []byte(t), nil }

func selectorOption(name string, selector any) Option {
	data, err := encodeJSON(selector)
	if err == nil && data[0] != '{' {
		err = invalid(`%s must be a selector such as Selector{"state": "held"}, not %.100s`, name, data)
	}
	return Option{name: name, value: jsonText(data), err: err}
}

var escapable = regexp.MustCompile(`(?s)\\(.)|([,\\])`)

// listOption keeps the caller's escapes, and escapes what would split or join names.
func listOption(name string, values []string) Option {
	if len(values) == 0 {
		return Option{err: invalid("%s must not be empty", name)}
	}
	escaped := make([]string, len(values))
	for i, value := range values {
		escaped[i] = escapable.ReplaceAllString(value, `\$1$2`)
	}
	return stringOption(name, strings.Join(escaped, ","))
}

// Converts the protocol's arguments to the SDK's.

package main

import (
	"encoding/json"
	"slices"
	"time"

	"atoll.dev/atoll"
)

// inexpressible is the panic for a call that would not compile.
type inexpressible string

type callback struct{ Callback string }

var updaters = map[string]func(*atoll.Item) (any, error){
	"same":    func(item *atoll.Item) (any, error) { return item.Bytes, nil },
	"nothing": func(*atoll.Item) (any, error) { return nil, nil },
	"increment": func(item *atoll.Item) (any, error) {
		if item == nil {
			return object{"n": 1}, nil
		}
		var current struct{ N int }
		err := item.Decode(&current)
		return object{"n": current.N + 1}, err
	},
}

var choosers = map[string]func([]atoll.Sibling) (any, error){
	"sort": func(siblings []atoll.Sibling) (any, error) {
		numbers := each(siblings, func(s atoll.Sibling) int { return as[int](s.JSON) })
		slices.Sort(numbers)
		return numbers, nil
	},
}

var constructors = map[string]func(any) atoll.Option{
	"array":          typed(atoll.AsArray),
	"at":             typed(atoll.AsOf),
	"collection":     typed(atoll.WithCollection),
	"consistency":    typed(atoll.WithConsistency),
	"context":        typed(atoll.WithCausalContext),
	"deleted":        when(true, atoll.WithDeleted()),
	"detectedFrom":   typed(atoll.WithDetectedFrom),
	"detectedTo":     typed(atoll.WithDetectedTo),
	"dryRun":         when(true, atoll.WithDryRun()),
	"end":            typed(atoll.WithEnd),
	"equals":         atoll.WithEquals,
	"expiresAfter":   typed(expiresAfter),
	"expiresAt":      typed(atoll.WithExpiresAt),
	"field":          typed(atoll.WithField),
	"fields":         variadic(atoll.WithFields),
	"filter":         atoll.WithFilter,
	"follow":         when(true, atoll.WithFollow()),
	"from":           atoll.WithFrom,
	"idempotencyKey": typed(atoll.WithIdempotencyKey),
	"ids":            variadic(atoll.WithIDs),
	"if":             atoll.If,
	"ifMatch":        typed(atoll.IfMatch),
	"ifNoneMatch":    when("*", atoll.IfAbsent()),
	"key":            typed(atoll.WithKey),
	"kind":           typed(atoll.WithKind),
	"limit":          typed(atoll.WithLimit),
	"map":            typed(atoll.AsMap),
	"mediaType":      typed(atoll.WithMediaType),
	"order":          typed(atoll.WithOrder),
	"page":           typed(atoll.WithPageSize),
	"places":         typed(atoll.WithPlaces),
	"prefix":         typed(atoll.WithPrefix),
	"reverse":        when(true, atoll.WithReverse()),
	"search":         typed(atoll.WithSearch),
	"siblings":       when(true, atoll.WithSiblings()),
	"since":          typed(atoll.WithSince),
	"start":          typed(atoll.WithStart),
	"state":          typed(atoll.WithState),
	"text":           typed(atoll.AsText),
	"to":             atoll.WithTo,
	"traceparent":    typed(atoll.WithTraceparent),
	"values":         typed(atoll.WithValues),
	"versions":       when(true, atoll.AsVersions()),
	"writeConcern":   typed(atoll.WithWriteConcern),
	"writes":         when(true, atoll.WithWrites()),
	"xml":            typed(atoll.AsXML),
}

// options omits a null option, except that a condition reaches the SDK as a zero value.
func options(given object) []atoll.Option {
	var opts []atoll.Option
	for name, argument := range given {
		construct, ok := constructors[name]
		if !ok {
			panic(inexpressible("unknown option " + name))
		}
		if argument != nil || slices.Contains([]string{"if", "ifMatch", "context", "places", "equals"}, name) {
			opts = append(opts, construct(argument))
		}
	}
	return opts
}

func operation(members object) atoll.Op {
	collection, key := as[string](pop(members, "collection")), as[string](pop(members, "key"))
	var argument any
	is := func(name string) bool {
		_, ok := members[name]
		argument = value(pop(members, name))
		return ok
	}
	switch {
	case is("put"):
		return atoll.OpPut(collection, key, argument, options(members)...)
	case is("create") && key == "":
		return atoll.OpCreate(collection, argument, options(members)...)
	case is("patch"):
		return atoll.OpPatch(collection, key, argument, options(members)...)
	case is("ops"):
		return atoll.OpOperate(collection, key, argument, options(members)...)
	case is("delete"):
		return atoll.OpDelete(collection, key, options(members)...)
	case is("check"):
		return atoll.OpCheck(collection, key, options(members)...)
	case is("touch"):
		return atoll.OpTouch(collection, key, options(members)...)
	}
	panic(inexpressible("unknown batch operation"))
}

func popResolution(given object) atoll.Resolution {
	if _, ok := given["value"]; ok {
		return atoll.ByWriting(pop(given, "value"))
	}
	if pop(given, "delete") == true {
		return atoll.ByDeleting()
	}
	return atoll.ByTaking(as[string](pop(given, "take")))
}

func expiresAfter(text string) atoll.Option {
	if text == "never" {
		return atoll.WithoutExpiry()
	}
	ttl, err := time.ParseDuration(text)
	if err != nil {
		panic(inexpressible(err.Error()))
	}
	return atoll.WithExpiresAfter(ttl)
}

func typed[T any](construct func(T) atoll.Option) func(any) atoll.Option {
	return func(argument any) atoll.Option { return construct(as[T](argument)) }
}

func variadic(construct func(...string) atoll.Option) func(any) atoll.Option {
	return func(argument any) atoll.Option { return construct(as[[]string](argument)...) }
}

func refs(argument any) []atoll.Ref {
	return each(as[[][2]string](argument), func(pair [2]string) atoll.Ref { return atoll.Ref{Collection: pair[0], Key: pair[1]} })
}

func when[T comparable](enabled T, option atoll.Option) func(any) atoll.Option {
	return typed(func(argument T) atoll.Option {
		if argument != enabled {
			return atoll.Option{}
		}
		return option
	})
}

// as converts through JSON, so null becomes the zero value.
func as[T any](argument any) T {
	var result T
	data, err := json.Marshal(argument)
	if err == nil {
		err = json.Unmarshal(data, &result)
	}
	if err != nil {
		panic(inexpressible(err.Error()))
	}
	return result
}

func value(argument any) any {
	if members, ok := argument.(object); ok && members["bytes"] != nil {
		return as[[]byte](members["bytes"])
	}
	return argument
}

func milliseconds(argument any) time.Duration { return as[time.Duration](argument) * time.Millisecond }

func pop(members object, name string) any {
	defer delete(members, name)
	return members[name]
}

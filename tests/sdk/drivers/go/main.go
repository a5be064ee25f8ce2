// The conformance driver for the Go SDK. See ../../README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"

	"atoll.dev/atoll"
)

type request struct {
	ID, Client, Take int
	Name             string
	Args             []any
	Options          object
}

type object = map[string]any

// Both are keyed by the ID of a request.
var clients, cancellations sync.Map

func main() {
	input, output := json.NewDecoder(os.Stdin), log.New(os.Stdout, "", 0)
	for {
		var req request
		if err := input.Decode(&req); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancellations.Store(req.ID, cancel)
		delete(req.Options, "cancellable")
		go func() {
			defer cancel()
			line, err := json.Marshal(respond(ctx, req))
			if err != nil {
				log.Fatal(err)
			}
			output.Printf("%s", line)
		}()
	}
}

func respond(ctx context.Context, req request) (response object) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case inexpressible:
			response = object{"id": req.ID, "reason": atoll.ErrInvalidArgument, "message": cause}
		default:
			panic(cause)
		}
	}()
	result, err := run(ctx, req)
	if err == nil {
		return object{"id": req.ID, "result": encode(result)}
	}
	failure := &atoll.Error{Reason: "Bug"}
	errors.As(err, &failure)
	return object{"id": req.ID, "reason": failure.Reason, "message": err.Error()}
}

func run(ctx context.Context, req request) (any, error) {
	stored, _ := clients.Load(req.Client)
	client, _ := stored.(*atoll.Client)
	switch req.Name {
	case "open", "withSession":
		opened, err := open(client, req)
		clients.Store(req.ID, opened)
		return req.ID, err
	case "cancel":
		cancel, _ := cancellations.Load(as[int](req.Args[0]))
		cancel.(context.CancelFunc)()
		return nil, nil
	case "session":
		return client.Session(), nil
	}
	if timeout := pop(req.Options, "timeoutMs"); timeout != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(timeout))
		defer cancel()
	}
	return call(ctx, client, req)
}

func open(parent *atoll.Client, req request) (*atoll.Client, error) {
	credentials := atoll.Credentials{Token: as[string](req.Options["token"]), User: as[string](req.Options["user"])}
	if parent != nil && len(req.Options) == 0 {
		return parent.WithSession(as[string](req.Args[0])), nil
	}
	if parent != nil {
		return parent.WithSessionAs(as[string](req.Args[0]), credentials)
	}
	config := atoll.Config{
		Credentials:    credentials,
		Session:        as[string](req.Options["session"]),
		ContinueOnMove: req.Options["onMove"] == "continue",
		Timeout:        milliseconds(req.Options["timeoutMs"]),
	}
	if after, ok := req.Options["returnAfterMs"]; ok {
		// Zero would select the default.
		config.ReturnAfter = max(milliseconds(after), 1)
	}
	for _, region := range as[[]any](req.Args[0]) {
		if url, ok := region.(string); ok {
			region = []string{url}
		}
		config.Regions = append(config.Regions, as[[]string](region))
	}
	return atoll.New(config)
}

func call(ctx context.Context, c *atoll.Client, req request) (any, error) {
	var how atoll.Resolution
	if req.Name == "settle" || req.Name == "previewResolutions" {
		how = popResolution(req.Options)
	}
	args, opts := req.Args, options(req.Options)
	text := func(i int) string { return as[string](args[i]) }
	switch req.Name {
	case "get":
		return optional(c.Get(ctx, text(0), text(1), opts...))
	case "value":
		item, err := c.Get(ctx, text(0), text(1), opts...)
		if err != nil {
			return nil, err
		}
		var decoded any
		err = item.Decode(&decoded)
		return decoded, err
	case "getMany":
		return c.GetMany(ctx, refs(args[0]), opts...)
	case "getText":
		result, err := c.GetText(ctx, text(0), text(1), opts...)
		if req.Options["text"] != nil || req.Options["xml"] != nil {
			return optional(string(result.Bytes), err)
		}
		return optional(result, err)
	case "put":
		return c.Put(ctx, text(0), text(1), value(args[2]), opts...)
	case "patch":
		return c.Patch(ctx, text(0), text(1), value(args[2]), opts...)
	case "operate":
		return c.Operate(ctx, text(0), text(1), value(args[2]), opts...)
	case "create":
		return c.Create(ctx, text(0), value(args[1]), opts...)
	case "delete":
		return c.Delete(ctx, text(0), text(1), opts...)
	case "deletePrefix":
		return c.DeletePrefix(ctx, text(0), text(1), opts...)
	case "batch":
		return c.Batch(ctx, each(as[[]object](args[0]), operation), opts...)
	case "update":
		return c.Update(ctx, text(0), text(1), updaters[as[callback](args[2]).Callback], opts...)
	case "resolve":
		return optional(c.Resolve(ctx, text(0), text(1), choosers[as[callback](args[2]).Callback], opts...))
	case "items":
		return collect(c.Items(ctx, text(0), opts...), req.Take)
	case "keys":
		return collect(c.Keys(ctx, text(0), opts...), req.Take)
	case "find":
		return collect(c.Find(ctx, text(0), text(1), args[2], opts...), req.Take)
	case "page":
		return c.Page(ctx, text(0), opts...)
	case "count":
		return c.Count(ctx, text(0), opts...)
	case "changes":
		return collect(c.Changes(ctx, opts...), req.Take)
	case "subscribe":
		return collect(c.Subscribe(ctx, text(0), opts...), req.Take)
	case "conflicts":
		return collect(c.Conflicts(ctx, opts...), req.Take)
	case "conflict":
		return optional(c.Conflict(ctx, text(0), opts...))
	case "question":
		return optional(c.Question(ctx, text(0), opts...))
	case "settle":
		return c.Settle(ctx, text(0), how, opts...)
	case "advice":
		return c.Advice(ctx, opts...)
	case "searchConflicts":
		return c.SearchConflicts(ctx, opts...)
	case "inspectConflict":
		return c.InspectConflict(ctx, text(0), opts...)
	case "previewResolutions":
		return c.PreviewResolutions(ctx, text(0), how, opts...)
	case "inspectCollections":
		return c.InspectCollections(ctx, opts...)
	case "inspectKeys":
		return c.InspectKeys(ctx, refs(args[0]), opts...)
	case "inspectCopies":
		return c.InspectCopies(ctx, text(0), text(1), opts...)
	case "listElements":
		return c.ListElements(ctx, text(0), text(1), opts...)
	case "changeElement":
		return c.ChangeElement(ctx, as[atoll.ElementChange](args[0]), opts...)
	}
	return nil, errors.New("unknown method " + req.Name)
}

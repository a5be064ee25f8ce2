package atoll

import (
	"cmp"
	"context"
	"net/http"
)

// Batch applies all operations or none.
func (c *Client) Batch(ctx context.Context, ops []Op, opts ...Option) (Receipt, error) {
	parsed, err := parseOptions(opts, writeOptions)
	if err != nil {
		return Receipt{}, err
	}
	return c.batch(ctx, parsed, ops...)
}

// Op is one operation of a batch. Its constructors accept [If], [IfMatch], [IfAbsent],
// [WithCausalContext], [WithExpiresAfter], [WithExpiresAt] and [WithoutExpiry].
// [Client.Batch] reports their invalid arguments.
type Op struct {
	members options
	err     error
}

// OpPut is [Client.Put] in a batch.
func OpPut(collection, key string, value any, opts ...Option) Op {
	op := newOp(collection, key, opts, putOperationOptions)
	encoded, err := encodeValue(value, take(op.members, "mediaType", ""))
	if err := cmp.Or(op.err, err); err != nil {
		return Op{err: err}
	}
	if encoded.Bytes != nil {
		op.members["putBase64"], op.members["mediaType"] = encoded.Bytes, encoded.MediaType
	} else {
		op.members["put"] = encoded.JSON
	}
	return op
}

// OpCreate writes JSON under a generated key, which is in [Receipt.Key]. A batch can have only one.
func OpCreate(collection string, value any, opts ...Option) Op {
	op := newOp(collection, "", opts, operationOptions).with("create", value)
	delete(op.members, "key")
	return op
}

// OpPatch is [Client.Patch] in a batch.
func OpPatch(collection, key string, fields any, opts ...Option) Op {
	return newOp(collection, key, opts, operationOptions).with("patch", fields)
}

// OpOperate is [Client.Operate] in a batch.
func OpOperate(collection, key string, operations any, opts ...Option) Op {
	return newOp(collection, key, opts, operationOptions).with("ops", operations)
}

// OpDelete is [Client.Delete] in a batch.
func OpDelete(collection, key string, opts ...Option) Op {
	return newOp(collection, key, opts, operationOptions).with("delete", true)
}

// OpCheck makes the batch depend on a condition, without writing the key.
func OpCheck(collection, key string, opts ...Option) Op {
	return newOp(collection, key, opts, operationOptions).with("check", true)
}

// OpTouch changes only the key's expiry.
func OpTouch(collection, key string, opts ...Option) Op {
	return newOp(collection, key, opts, operationOptions).with("touch", true)
}

func newOp(collection, key string, opts []Option, accepted []string) Op {
	members, err := parseOptions(opts, accepted)
	if err := cmp.Or(err, checkUTF8(collection, key)); err != nil {
		return Op{err: err}
	}
	members["collection"], members["key"] = collection, key
	return Op{members: members}
}

func (op Op) with(member string, value any) Op {
	if op.err == nil {
		op.members[member], op.err = encodeJSON(value)
	}
	return op
}

func (c *Client) batch(ctx context.Context, opts options, ops ...Op) (Receipt, error) {
	req := &request{method: http.MethodPost, path: "/v1/batch", options: opts.only(writeOptions)}
	operations := make([]options, len(ops))
	for i, op := range ops {
		if op.err != nil {
			return Receipt{}, invalid("operation %d: %w", i, op.err)
		}
		if op.members == nil {
			return Receipt{}, invalid("operation %d is empty: create it with a function such as OpPut", i)
		}
		if op.members.has("create") {
			req.repeat = repeatInRegion
		}
		operations[i] = op.members
	}
	return c.writeJSON(ctx, req, map[string]any{"operations": operations})
}

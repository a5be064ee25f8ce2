package atoll

import (
	"context"
	"iter"
)

// sequence makes an iterator that ends with the error of produce or of the context. Each iteration
// calls produce again, which must return nil as soon as yield returns false.
func sequence[T any](ctx context.Context, produce func(yield func(T) bool) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var zero T
		err := produce(func(value T) bool {
			if err := interruption(ctx); err != nil {
				yield(zero, err)
				return false
			}
			return yield(value, nil)
		})
		if err != nil {
			yield(zero, err)
		}
	}
}

// limited stops after n values, which must be positive.
func limited[T any](n int, yield func(T) bool) func(T) bool {
	return func(value T) bool {
		n--
		return yield(value) && n > 0
	}
}

func yieldAll[T any](values []T, yield func(T) bool) bool {
	for _, value := range values {
		if !yield(value) {
			return false
		}
	}
	return true
}

package atoll

import (
	"cmp"
	"context"
	"encoding/base64"
	"strings"
)

// Credentials authenticate a client. The zero value sends none.
type Credentials struct {
	// Token is an API token or a JWT. With User, it is that user's password.
	Token string
	// TokenFunc replaces Token. It is called before each request, possibly concurrently.
	TokenFunc func(context.Context) (string, error)
	User      string
}

func (c Credentials) isAnonymous() bool { return c.Token == "" && c.TokenFunc == nil }

func (c Credentials) validate() error {
	if c.User != "" && c.isAnonymous() {
		return invalid("User is set without a password: pass the password as Token")
	}
	if c.Token != "" && c.TokenFunc != nil {
		return invalid("Token and TokenFunc are both set: remove one")
	}
	return nil
}

// authorization returns the value of the Authorization header, which is empty for none.
func (c Credentials) authorization(ctx context.Context) (string, *Error) {
	if c.isAnonymous() {
		return "", nil
	}
	secret := c.Token
	if c.TokenFunc != nil {
		var err error
		if secret, err = c.TokenFunc(ctx); err != nil {
			return "", cmp.Or(interruption(ctx), errorf(ErrUnauthorized, "cannot get a token: %w", err))
		}
	}
	if c.User != "" {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.User+":"+secret)), nil
	}
	secret = strings.TrimSpace(secret)
	return "Bearer " + secret, checkHeader("the token", secret, ErrUnauthorized)
}

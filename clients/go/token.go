package safefile

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// tokenSource sends the caller's token with each call.
type tokenSource func(ctx context.Context) (string, error)

type withoutTokenKey struct{}

// withoutToken is for the health check of a quiet replica: a slow token source must not look like silence.
func withoutToken(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutTokenKey{}, true)
}

func (s tokenSource) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if ctx.Value(withoutTokenKey{}) != nil {
		return nil, nil
	}
	token, err := s(ctx)
	if err == nil {
		err = checkToken(token)
	}
	switch {
	case err == nil:
		return map[string]string{"authorization": "Bearer " + token}, nil
	case ctx.Err() != nil:
		return nil, status.FromContextError(ctx.Err()).Err()
	default:
		return nil, status.Error(codes.Unauthenticated, "No token for the call: "+err.Error())
	}
}

// RequireTransportSecurity is false because New has checked where plain text goes.
func (s tokenSource) RequireTransportSecurity() bool { return false }

func checkToken(token string) error {
	isHidden := func(letter rune) bool { return letter <= ' ' || letter > '~' }
	if token == "" || strings.ContainsFunc(token, isHidden) {
		return errors.New("the token is empty, or has a character that is not visible ASCII")
	}
	return nil
}

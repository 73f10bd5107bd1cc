package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cli/consume"
	"sekali/internal/front"
)

// asCaller runs fn with the client of the Go API, which connects and logs in as cl does.
func asCaller(ctx context.Context, cl *kgo.Client, fn func(front.Caller) error) error {
	client, err := front.Connect(ctx, consume.RemoteOf(cl))
	if err == nil {
		defer client.Close()
		err = fn(client.As(front.Identity{}))
	}
	return consume.Unnamed(err)
}

// withCaller is withClient for a command that needs only the client of the Go API.
func (f *clientFlags) withCaller(fn func(context.Context, front.Caller) error) error {
	return f.withClient(func(ctx context.Context, cl *kgo.Client) error {
		return asCaller(ctx, cl, func(as front.Caller) error { return fn(ctx, as) })
	})
}

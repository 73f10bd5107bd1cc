package twophase

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// failing fails each request with the next of its errors.
type failing []error

func (f *failing) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	err := (*f)[0]
	*f = (*f)[1:]
	return nil, err
}

func TestOnlyACallThatCouldNotConnectIsRepeated(t *testing.T) {
	refused := fmt.Errorf("unable to dial: %w", &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED})
	via := failing{refused, refused, io.EOF, refused}
	if _, _, err := (Client{Via: &via}).Recover(t.Context(), "pay"); !errors.Is(err, io.EOF) || len(via) != 1 {
		t.Errorf("%v, with %d errors left", err, len(via))
	}
}

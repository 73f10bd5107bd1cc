//go:build !linux

package localcluster

import (
	"errors"
	"net"
)

type namespace struct{ path string }

func newNamespace() (*namespace, error) { return nil, errors.ErrUnsupported }

func (*namespace) dial(string) (net.Conn, error) { return nil, errors.ErrUnsupported }

func (*namespace) close() {}

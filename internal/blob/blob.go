// Package blob is the little that sekali needs of object storage, and a directory that provides it.
package blob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// ErrNotFound means that the store was reached and has no such object. It comes wrapped.
var ErrNotFound = errors.New("no such object")

// Store holds objects under names that CheckName accepts. Its methods may be called concurrently.
type Store interface {
	// Put stores the first size bytes of body, which it may read more than once. The object appears whole or not at
	// all, and is durable if Put returns nil. After an error it may exist, or even appear later.
	Put(ctx context.Context, name string, body io.ReaderAt, size int64) error
	// Get returns n bytes from position off on, or all of them if n is negative. An object that is too short gives an
	// error that is io.ErrUnexpectedEOF.
	Get(ctx context.Context, name string, off, n int64) ([]byte, error)
	// List returns all objects whose names begin with prefix, sorted by name. It sees every Put and Delete that has
	// succeeded.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Walk is List for a listing that is too long to hold. Its order is the store's, and an error of visit ends it.
	Walk(ctx context.Context, prefix string, visit func(Object) error) error
	// Delete removes an object. A missing one is no error.
	Delete(ctx context.Context, name string) error
	// String returns the URL of the store, without secrets.
	String() string
}

// Object is an entry of a listing.
type Object struct {
	Name string
	Size int64
}

// Collect implements List by Walk.
func Collect(ctx context.Context, s Store, prefix string) (all []Object, _ error) {
	err := s.Walk(ctx, prefix, func(o Object) error {
		all = append(all, o)
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// PutBytes stores b.
func PutBytes(ctx context.Context, s Store, name string, b []byte) error {
	return s.Put(ctx, name, bytes.NewReader(b), int64(len(b)))
}

// GetAll returns a whole object.
func GetAll(ctx context.Context, s Store, name string) ([]byte, error) {
	return s.Get(ctx, name, 0, -1)
}

// CheckName rejects a name that is not a clean relative path with slashes, or that a Dir keeps for itself.
func CheckName(name string) error {
	top, _, _ := strings.Cut(name, "/")
	if !fs.ValidPath(name) || name == "." || top == partialDir || strings.ContainsAny(name, "\\\x00") {
		return fmt.Errorf("%q is not a valid name for an object", name)
	}
	return nil
}

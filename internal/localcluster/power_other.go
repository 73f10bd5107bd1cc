//go:build !linux

package localcluster

import "errors"

// CutPower needs Linux.
func CutPower(string) error { return errors.ErrUnsupported }

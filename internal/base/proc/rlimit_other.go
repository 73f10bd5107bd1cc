//go:build !linux && !darwin

package proc

import "errors"

func openFilesLimit() (uint64, error) { return 0, errors.ErrUnsupported }
func addressLimit() (uint64, error)   { return 0, errors.ErrUnsupported }
func dataLimit() (uint64, error)      { return 0, errors.ErrUnsupported }

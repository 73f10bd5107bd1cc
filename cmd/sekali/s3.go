package main

import (
	"os"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/blob/s3"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// Only the command links the client for S3, so programs that embed sekali do not inherit its dependencies.
func init() {
	bucket.OpenS3 = func(c bucket.Config, fs vfs.FS, clk clock.Clock) (blob.Store, error) {
		return s3.Open(c, fs, clk, os.Getenv)
	}
}

// Package bucket opens the object store that the sekali.tier settings name.
package bucket

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// Config says where a store is and how to log in. All fields but URL concern S3 only.
type Config struct {
	URL             string // s3://BUCKET/PREFIX or file:///PATH
	Endpoint        string // empty: AWS
	Region          string // empty: us-east-1
	CAFile          string // empty: the system's CAs
	CredentialsFile string // empty: the environment, unless there is a TokenFile

	// A web identity token is exchanged for temporary keys of the role at the token service.
	TokenFile, RoleARN, STSEndpoint string
}

// Location is a parsed URL. It has either Dir or Bucket.
type Location struct {
	Dir    string
	Bucket string
	Prefix string // empty, or with a slash at its end
}

// OpenS3 is set by a program that links the client for S3, before it opens a store.
var OpenS3 func(Config, vfs.FS, clock.Clock) (blob.Store, error)

// Open returns the store at c.URL without sending a request to it.
func Open(c Config, fs vfs.FS, clk clock.Clock) (blob.Store, error) {
	at, err := Parse(c.URL)
	switch {
	case err != nil:
		return nil, err
	case at.Dir != "":
		return blob.NewDir(fs, at.Dir), nil
	case OpenS3 == nil:
		return nil, fmt.Errorf("%s: this program has no client for S3; run `sekali serve` and connect to it", c.URL)
	}
	return OpenS3(c, fs, clk)
}

var (
	scheme     = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]+://`)
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{1,61}[A-Za-z0-9]$`)
	regionName = regexp.MustCompile(`^[\w-]{0,64}$`)
)

// prefixMax leaves room for the longest object name within S3's 1,024 bytes.
const prefixMax = 512

// IsURL tells a URL from a path. It accepts any scheme, so that a mistyped one does not become a directory.
func IsURL(s string) bool { return scheme.MatchString(s) }

// notLocal matches what other tools take for a stream or another machine: -, SCHEME://..., HOST:/... and USER@HOST:...
var notLocal = regexp.MustCompile(`^(-$|[^/]+:/|[^/@]+@[^/:]+:)`)

// RequireLocal rejects a target that would become a directory on this machine although it names something else.
func RequireLocal(target string) error {
	if !notLocal.MatchString(target) {
		return nil
	}
	return errors.New("the target must be a local directory, not a URL, another host or standard output: write to a " +
		"directory and copy that. For a directory that really has such a name, put ./ before it")
}

// Parse reads the URL of a store. Its errors do not quote the whole URL, which may hold a password by mistake.
func Parse(text string) (Location, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || strings.ContainsAny(text, "?#"):
	case u.User != nil:
		return Location{}, errors.New("the URL must not hold a user or a password; use sekali.tier.credentials.file")
	case u.Scheme == "file" && u.Host == "" && u.Path != "":
		return Location{Dir: filepath.Clean(u.Path)}, nil
	case u.Scheme == "s3" && !bucketName.MatchString(u.Host):
		return Location{}, fmt.Errorf("%.70q is not the name of a bucket; the server goes into sekali.tier.endpoint", u.Host)
	case u.Scheme == "s3":
		prefix := strings.Trim(u.Path, "/")
		if prefix == "" {
			return Location{Bucket: u.Host}, nil
		}
		if len(prefix) > prefixMax || blob.CheckName(prefix) != nil {
			return Location{}, fmt.Errorf("the prefix %.70q is not a plain path of at most %d bytes", prefix, prefixMax)
		}
		return Location{Bucket: u.Host, Prefix: prefix + "/"}, nil
	}
	return Location{}, errors.New("give the URL as s3://BUCKET/PREFIX or file:///PATH")
}

// Check rejects malformed and contradictory settings by their names. It reads no file, and accepts an empty URL.
func (c Config) Check() error {
	if _, err := Parse(c.URL); c.URL != "" && err != nil {
		return fmt.Errorf("sekali.tier.url: %w", err)
	}

	switch {
	case c.Endpoint != "" && !isEndpoint(c.Endpoint, false):
		return errors.New("sekali.tier.endpoint: give it as https://HOST[:PORT] or http://HOST[:PORT], without the bucket")
	case !regionName.MatchString(c.Region):
		return fmt.Errorf("sekali.tier.region: %.70q is not the name of a region, such as us-east-1", c.Region)
	case c.TokenFile == "" && c.RoleARN+c.STSEndpoint != "":
		return errors.New("sekali.tier.web.identity.token.file must be set beside the other sekali.tier.web.identity " +
			"settings")
	case c.TokenFile != "" && c.CredentialsFile != "":
		return errors.New("set either sekali.tier.credentials.file or sekali.tier.web.identity.token.file")
	case c.TokenFile != "" && !isEndpoint(c.STSEndpoint, true):
		return errors.New("sekali.tier.web.identity.endpoint: name the token service that gets the token, as " +
			"https://HOST[:PORT]")
	}
	return nil
}

func isEndpoint(text string, mayHavePath bool) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil &&
		!strings.ContainsAny(text, "?#") && (mayHavePath || u.Path == "" || u.Path == "/")
}

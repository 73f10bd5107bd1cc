package s3

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/magiconair/properties"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"sekali/internal/base/textfile"
	"sekali/internal/blob/bucket"
	"sekali/internal/vfs"
)

// The names of the keys, in the environment and in a file.
const (
	accessKeyName    = "AWS_ACCESS_KEY_ID"
	secretKeyName    = "AWS_SECRET_ACCESS_KEY"
	sessionTokenName = "AWS_SESSION_TOKEN"
)

// secretFileMax is the size limit of a file with keys or a token.
const secretFileMax = 1 << 20

// keySource is a credentials.Provider that is asked before each request, by one goroutine at a time.
type keySource func() (credentials.Value, error)

func (k keySource) IsExpired() bool                      { return true }
func (k keySource) Retrieve() (credentials.Value, error) { return k() }

func (k keySource) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k()
}

// newKeySource returns the one source that c chooses. If it fails, no other is tried.
func newKeySource(c bucket.Config, fs vfs.FS, t *transport, getenv func(string) string) (keySource, error) {
	switch {
	case c.TokenFile != "":
		w := &webIdentity{config: c, fs: fs, transport: t}
		_, err := w.token()
		return w.current, err
	case c.CredentialsFile != "":
		read := func() (credentials.Value, error) {
			return readSecret(fs, "sekali.tier.credentials.file", c.CredentialsFile, parseKeys)
		}
		_, err := read()
		return read, err
	}

	keys, err := lookUpKeys(getenv)
	if err != nil {
		return nil, fmt.Errorf("credentials for %s: %w; set it in the environment, or set sekali.tier.credentials.file "+
			"or sekali.tier.web.identity.token.file", c.URL, err)
	}
	return func() (credentials.Value, error) { return keys, nil }, nil
}

var comment = regexp.MustCompile(`(?m)^[ \t]*[#!;].*`)

// readSecret parses the text file that a setting names. The errors of parse must not quote the text.
func readSecret[T any](fs vfs.FS, setting, path string, parse func(string) (T, error)) (secret T, err error) {
	b, err := vfs.ReadFileMax(fs, path, secretFileMax)
	if err != nil {
		return secret, fmt.Errorf("%s: %w", setting, err)
	}

	text := textfile.Decode(b)
	if err = textfile.CheckLines(comment.ReplaceAllString(text, "")); err == nil {
		secret, err = parse(text)
	}
	if err != nil {
		err = fmt.Errorf("%s: %s: %w", setting, path, err)
	}
	return secret, err
}

// keyLine matches the line of a key with its continuations.
var keyLine = regexp.MustCompile(`(?im)^[ \t]*(?:export[ \t]+)?(` + accessKeyName + `|` + secretKeyName + `|` +
	sessionTokenName + `)([ \t=:](?:\\\n|.)*)`)

// parseKeys reads properties. It also accepts a shell's exports and AWS's own file with a single profile.
func parseKeys(text string) (credentials.Value, error) {
	values := map[string]string{}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	for _, m := range keyLine.FindAllStringSubmatch(text, -1) {
		name := strings.ToUpper(m[1])
		p, err := loader.LoadBytes([]byte(name + m[2] + "\n"))
		if err != nil {
			return credentials.Value{}, fmt.Errorf(`%s has a malformed escape; write \\ for a backslash`, name)
		}

		value := unquote(strings.TrimSpace(p.GetString(name, "")))
		if before, twice := values[name]; twice && before != value {
			return credentials.Value{}, fmt.Errorf("%s is set twice; keep one set of keys in the file", name)
		}
		values[name] = value
	}
	return lookUpKeys(func(name string) string { return values[name] })
}

func unquote(s string) string {
	if len(s) >= 2 && s[0] == s[len(s)-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : len(s)-1]
	}
	return s
}

func lookUpKeys(get func(name string) string) (credentials.Value, error) {
	var found [3]string
	for i, name := range []string{accessKeyName, secretKeyName, sessionTokenName} {
		found[i] = strings.TrimSpace(get(name))
		switch {
		case found[i] == "" && name != sessionTokenName:
			return credentials.Value{}, fmt.Errorf("%s is not set", name)
		case !isWord(found[i]):
			return credentials.Value{}, fmt.Errorf("%s has a space, a comment or a character outside ASCII", name)
		}
	}
	return credentials.Value{
		AccessKeyID: found[0], SecretAccessKey: found[1], SessionToken: found[2], SignerType: credentials.SignatureV4,
	}, nil
}

// isWord reports whether s has only visible ASCII characters.
func isWord(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

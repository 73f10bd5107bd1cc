package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestClusterSecret(t *testing.T) {
	const secret = "0123456789abcdef"
	file := filepath.Join(t.TempDir(), "secret")
	wide := "\xff\xfe" + strings.Join(strings.Split(secret+"\r\n", ""), "\x00") + "\x00"
	for _, c := range []struct{ content, variable, want, err string }{
		{content: secret, want: secret},
		{content: secret + "\n\n", variable: secret + "\n", want: secret},
		{content: "\ufeff " + secret + " \r\n", want: secret},
		{content: wide, want: secret},
		{content: "first line\r\nsecond line\r\n", variable: "first line\nsecond line", want: "first line\nsecond line"},
		{content: wide[:len(wide)-1], err: "U+FFFD"},
		{content: wide[2:], err: "zero byte"},
		{content: "\x80\x00" + secret, want: "\x80\x00" + secret},
		{content: " \n", variable: secret, err: "is empty"},
		{content: secret, variable: secret + "x", err: "different secrets"},
	} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ClusterSecret(file, c.variable)
		if string(got) != c.want || (err == nil) != (c.err == "") || err != nil && (!strings.Contains(err.Error(), c.err) ||
			strings.Contains(err.Error(), secret)) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	if _, err := ClusterSecret(secret, ""); err == nil || strings.Contains(err.Error(), secret) {
		t.Errorf("the secret in place of the file's name: %v", err)
	}
	if layer, unknown := Env([]string{ClusterSecretVariable + "=" + secret}); len(layer.Values)+len(unknown) > 0 {
		t.Errorf("the variable is taken for a setting: %v, %v", layer.Values, unknown)
	}
}

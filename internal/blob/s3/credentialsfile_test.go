package s3

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

func TestCredentialsFileAsSaved(t *testing.T) {
	const keys = "AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=secret\r\n"
	wide := strings.Join(strings.Split(keys, ""), "\x00") + "\x00"
	for text, want := range map[string]string{
		"\ufeff" + keys:                     "",
		"\xff\xfe" + wide:                   "",
		"# J\xfcrgen\n" + keys:              "",
		wide:                                "line 1: the text has a zero byte",
		keys + "AWS_SESSION_TOKEN=t\xf6ken": "line 3: the text is not UTF-8",
	} {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		got, err := readSecret(vfs.OS(), "setting", file, parseKeys)
		if want == "" && (err != nil || got.AccessKeyID != "id" || got.SecretAccessKey != "secret") {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
		if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

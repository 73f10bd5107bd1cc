package bucket

import (
	"strings"
	"testing"

	"sekali/internal/blob"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Location{
		"s3://ledger": {Bucket: "ledger"}, "S3://ledger/a/b/": {Bucket: "ledger", Prefix: "a/b/"},
		"file:///mnt/a%20b/": {Dir: "/mnt/a b"},

		"": {}, "/mnt": {}, "file://mnt/a": {}, "gs://ledger": {}, "s3:///a": {}, "s3://host:9000/ledger": {},
		"s3://ledger/a/../b": {}, "s3://ledger/a?region=x": {}, "s3://key:hunter2@ledger": {}, "s3://key:hunter2/x@b": {},
	} {
		got, err := Parse(text)
		if got != want || (err != nil) != (want == Location{}) || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func TestCheckNamesTheSetting(t *testing.T) {
	for want, c := range map[string]Config{
		"sekali.tier.url":                     {URL: "ledger"},
		"sekali.tier.endpoint":                {Endpoint: "https://s3.test/ledger"},
		"sekali.tier.region":                  {Region: "eu west"},
		"sekali.tier.web.identity.token.file": {RoleARN: "role"},
		"sekali.tier.web.identity.endpoint":   {TokenFile: "token"},
		"sekali.tier.credentials.file":        {TokenFile: "token", CredentialsFile: "keys"},
	} {
		if err := c.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("s3://ledger/a/b")
	f.Add("file:///a")
	f.Fuzz(func(t *testing.T, text string) {
		at, err := Parse(text)
		if err == nil && ((at.Dir == "") == (at.Bucket == "") || blob.CheckName(at.Prefix+"x") != nil) {
			t.Fatalf("%+v", at)
		}
	})
}

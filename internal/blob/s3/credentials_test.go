package s3

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// echoKey responds with the request's access key and session token as the object.
func echoKey(w http.ResponseWriter, r *http.Request) {
	_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ := strings.Cut(scope, "/")
	http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(key+" "+r.Header.Get("X-Amz-Security-Token")))
}

func wantKey(t *testing.T, s blob.Store, want string) {
	t.Helper()
	if got, err := blob.GetAll(t.Context(), s, "a"); string(got) != want {
		t.Fatalf("signed with %q, want %q: %v", got, want, err)
	}
}

const someKeys = "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=hunter2\n"

func TestCredentialsFileIsReadAgain(t *testing.T) {
	dir := t.TempDir()
	s := open(t, bucket.Config{Endpoint: serve(t, echoKey), CredentialsFile: write(t, dir, someKeys)}, clock.Real())
	for text, want := range map[string]string{
		someKeys + "# AWS_SESSION_TOKEN=old":                                       "a ",
		someKeys + "AWS_SESSION_TOKEN : t+/\\\n  u\\==":                            "a t+/u==",
		"\ufeffexport AWS_ACCESS_KEY_ID=\"b\"\r\nexport AWS_SECRET_ACCESS_KEY='s'": "b ",
		"[default]\naws_access_key_id = c \naws_secret_access_key = s\n":           "c ",
	} {
		write(t, dir, text)
		wantKey(t, s, want)
	}
	for text, want := range map[string]string{
		"hunter2": "AWS_ACCESS_KEY_ID is not set",
		someKeys + "[other]\naws_access_key_id=b":    "set twice",
		someKeys + "AWS_SESSION_TOKEN=hunter2 # new": "a comment",
		strings.Repeat("x", secretFileMax+1):         "limit of 1 MiB",
	} {
		write(t, dir, text)
		wantError(t, s.Delete(t.Context(), "a"), want)
	}
}

func TestNoKeysIsAnError(t *testing.T) {
	c := bucket.Config{URL: "s3://ledger", Endpoint: serve(t, echoKey)}
	_, err := Open(c, vfs.OS(), clock.Real(), func(string) string { return "" })
	wantError(t, err, "AWS_ACCESS_KEY_ID is not set")
}

func TestWebIdentity(t *testing.T) {
	clk, dir := clock.NewSim(1_000_000), t.TempDir()
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the token followed a redirect") })
	service := serve(t, func(w http.ResponseWriter, r *http.Request) {
		const namespace = ` xmlns="https://sts.amazonaws.com/doc/2011-06-15/">`
		switch token := r.PostFormValue("WebIdentityToken"); token {
		case "moved":
			http.Redirect(w, r, elsewhere, http.StatusTemporaryRedirect)
		case "hunter2":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<ErrorResponse", namespace, "<Error><Message>hunter2 has expired</Message></Error></ErrorResponse>")
		default:
			fmt.Fprintf(w, "<%[1]sResponse%[2]s<%[1]sResult><Credentials><AccessKeyId>%[3]s</AccessKeyId>"+
				"<SecretAccessKey>s</SecretAccessKey><SessionToken>%[4]s</SessionToken><Expiration>%[5]s</Expiration>"+
				"</Credentials></%[1]sResult></%[1]sResponse>", r.PostFormValue("Action"), namespace, token,
				r.PostFormValue("RoleArn"), time.UnixMilli(clk.Wall()).Add(time.Hour).Format(time.RFC3339))
		}
	})
	s := open(t, bucket.Config{
		Endpoint: serve(t, echoKey), TokenFile: write(t, dir, "first\r\n"), RoleARN: "role", STSEndpoint: service,
	}, clk)
	wantKey(t, s, "first role")
	write(t, dir, "second")
	wantKey(t, s, "first role")
	clk.Advance(31 * time.Minute)
	wantKey(t, s, "second role")

	write(t, dir, "hunter2")
	clk.Advance(31 * time.Minute)
	wantKey(t, s, "second role")
	clk.Advance(31 * time.Minute)
	wantError(t, s.Delete(t.Context(), "a"), "has expired")
	write(t, dir, "moved")
	wantError(t, s.Delete(t.Context(), "a"), service)
	write(t, dir, "third")
	wantKey(t, s, "third role")
}

func FuzzParseKeys(f *testing.F) {
	f.Add(someKeys + "export aws_session_token = 'a\\\n b\\u0041'")
	f.Fuzz(func(t *testing.T, text string) {
		k, err := parseKeys(text)
		if err == nil && (k.AccessKeyID == "" || k.SecretAccessKey == "" || !isWord(k.AccessKeyID+k.SessionToken)) {
			t.Fatalf("%+v", k)
		}
	})
}

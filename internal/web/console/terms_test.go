package console

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"testing"
)

func FuzzTheFormKeepsItsTerms(f *testing.F) {
	f.Add(hostile+"\x00\t\u0085\ufffd", `\d+\n`, false)
	f.Add(`a\n "b"`, ` \\ `, false)
	f.Add(`\xff\u202e\\`+"\n", "é", true)
	c := over(hostileReport)
	inputs := regexp.MustCompile(`name="(key|grep)" value="([^"\r\n]*)"|name="(escapes)" checked`)
	f.Fuzz(func(t *testing.T, key, grep string, escapes bool) {
		query, submitted := url.Values{"topic": {"t"}, "key": {key}, "grep": {grep}}, url.Values{}
		if escapes {
			query.Set("escapes", "on")
		}
		want, err := literalTerms(query)
		if err != nil {
			return
		}
		page := respond(c.Listener(), request(http.MethodGet, "search?"+query.Encode())).Body.String()
		for _, m := range inputs.FindAllStringSubmatch(page, -1) {
			submitted.Set(m[1]+m[3], html.UnescapeString(m[2]))
		}
		got, err := literalTerms(submitted)
		if err != nil || got.Get("key") != want.Get("key") || got.Get("grep") != want.Get("grep") {
			t.Errorf("the form for %q searches for %q: %v", want, got, err)
		}
	})
}

func TestAListFindsANameAsItIsShown(t *testing.T) {
	wantText(t, shown(t, over(hostileReport), "groups?q="+url.QueryEscape(text(hostile))), "1–1 of 1")
}

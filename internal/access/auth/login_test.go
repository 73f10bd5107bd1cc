package auth

import (
	"errors"
	"strings"
	"testing"
)

// FuzzLogin: whatever a stranger sends, by any mechanism, nothing panics; a refusal is ErrLogin and says nothing; and
// nobody comes in but by PLAIN with the user's name and password. A SCRAM proof cannot be guessed, so the second
// message gets the server's nonce in place of NONCE, to be read to its end, and must fail there.
func FuzzLogin(f *testing.F) {
	const password = "pencil"
	var known Credentials
	for _, m := range []Mechanism{SHA256, SHA512} {
		c, err := NewCredential(m, password, IterationsMin)
		if err != nil {
			f.Fatal(err)
		}
		known[m] = c
	}
	s := &Store{}
	s.now.Store(&snapshot{users: map[string]Credentials{"alice": known}})
	for _, first := range []string{"\x00alice\x00pencil", "alice\x00alice\x00pencil", "bob\x00alice\x00pencil",
		"\x00alice\x00pen", "n,,n=alice,r=abc", "y,a=alice,n=alice,r=abc,tokenauth=true", "p=tls-unique,,n=a=2Cb,r=", ""} {
		for _, proof := range []string{"", strings.Repeat("A", 43) + "=", strings.Repeat("A", 86) + "=="} {
			f.Add(first, "c=biws,r=NONCE,p="+proof)
			f.Add(first, "c=biws,r=abcNONCE,p="+proof)
		}
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		for _, mechanism := range Mechanisms {
			l := s.NewLogin(mechanism)
			out, done, err := l.Step([]byte(first))
			if err == nil && !done {
				nonce, _, _ := strings.Cut(strings.TrimPrefix(string(out), "r="), ",")
				out, done, err = l.Step([]byte(strings.Replace(second, "NONCE", nonce, 1)))
			}
			right := mechanism == Plain && strings.TrimPrefix(first, "alice") == "\x00alice\x00"+password
			if right && (err != nil || !done || l.Principal() != "User:alice") {
				t.Errorf("%s: the right password: done %v, %v", mechanism, done, err)
			}
			if !right && (!errors.Is(err, ErrLogin) || done || len(out) > 0) {
				t.Errorf("%s: answer %q, done %v, %v", mechanism, out, done, err)
			}
		}
	})
}

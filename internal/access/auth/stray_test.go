package auth

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
)

// clientProof computes the proof and the server's signature of an AuthMessage, as a client does.
func clientProof(t *testing.T, m Mechanism, c Credential, password, signed string) (proof, signature string) {
	t.Helper()
	mac := func(key []byte, text string) []byte {
		h := hmac.New(m.hash(), key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	salted, err := pbkdf2.Key(m.hash(), password, c.Salt, c.Iterations, len(c.StoredKey))
	if err != nil {
		t.Fatal(err)
	}
	key, h := mac(salted, "Client Key"), m.hash()()
	h.Write(key)
	subtle.XORBytes(key, key, mac(h.Sum(nil), signed))
	encode := base64.StdEncoding.EncodeToString
	return encode(key), encode(mac(mac(salted, "Server Key"), signed))
}

func TestScramWithARepeatedClientNonce(t *testing.T) {
	for name, m := range map[string]Mechanism{ScramSHA256: SHA256, ScramSHA512: SHA512} {
		var known Credentials
		var err error
		if known[m], err = NewCredential(m, "pencil", IterationsMin); err != nil {
			t.Fatal(err)
		}
		s := &Store{}
		s.now.Store(&snapshot{users: map[string]Credentials{"alice": known}})
		for _, tc := range []struct {
			user, password, nonce string // * is the combined nonce
			ok                    bool
		}{
			{"alice", "pencil", "*", true},
			{"alice", "pencil", "abc*", true},
			{"alice", "pen", "abc*", false},
			{"bob", "pencil", "abc*", false},
			{"alice", "pencil", "xyz*", false},
			{"alice", "pencil", "abc*x", false},
			{"alice", "pencil", "abc", false},
		} {
			bare := "n=" + tc.user + ",r=abc"
			begin := func() (Login, string) {
				l := s.NewLogin(name)
				out, _, err := l.Step([]byte("n,," + bare))
				if err != nil {
					t.Fatal(err)
				}
				return l, string(out)
			}
			l, first := begin()
			combined, _, _ := strings.Cut(first[len("r="):], ",")
			final := "c=biws,r=" + strings.Replace(tc.nonce, "*", combined, 1)
			proof, signature := clientProof(t, m, known[m], tc.password, bare+","+first+","+final)
			message := []byte(final + ",p=" + proof)
			out, done, err := l.Step(message)
			if done != tc.ok || (err == nil) != tc.ok ||
				tc.ok && (string(out) != "v="+signature || l.Principal() != "User:alice") {
				t.Errorf("%s %+v: %q, done %v, %v", name, tc, out, done, err)
			}
			other, _ := begin()
			for _, replayed := range []Login{l, other, s.NewLogin(name)} {
				if _, done, err := replayed.Step(message); done || !errors.Is(err, ErrLogin) {
					t.Errorf("%s %+v replayed: done %v, %v", name, tc, done, err)
				}
			}
		}
	}
}

func TestANameWithAnEqualsSignLogsInEscapedOrNot(t *testing.T) {
	var known Credentials
	var err error
	if known[SHA256], err = NewCredential(SHA256, "pencil", IterationsMin); err != nil {
		t.Fatal(err)
	}
	s := &Store{}
	s.now.Store(&snapshot{users: map[string]Credentials{"CN=app": known, "a=2Cb": known, "a,b": known}})

	for _, c := range []struct{ sent, password, user string }{
		{"CN=3Dapp", "pencil", "CN=app"},
		{"CN=app", "pencil", "CN=app"},
		{"a=3D2Cb", "pencil", "a=2Cb"},
		{"a=2Cb", "pencil", "a,b"},
		{"CN=app", "pen", ""},
		{"CN=other", "pencil", ""},
	} {
		l, bare := s.NewLogin(ScramSHA256), "n="+c.sent+",r=abc"
		first, _, err := l.Step([]byte("n,," + bare))
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}

		nonce, _, _ := strings.Cut(string(first), ",")
		final := "c=biws," + nonce
		proof, signature := clientProof(t, SHA256, known[SHA256], c.password, bare+","+string(first)+","+final)
		out, done, err := l.Step([]byte(final + ",p=" + proof))
		if done != (c.user != "") || done && (string(out) != "v="+signature || l.Principal() != UserPrefix+c.user) {
			t.Errorf("%+v: %q, done %v as %s, %v", c, out, done, l.Principal(), err)
		}
	}
}

package auth

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/xdg-go/scram"
)

// Login is one SASL exchange from the server's side. It belongs to one goroutine.
type Login interface {
	// Step takes what the client sent and gives what to answer. done: the client is Principal from now on. An error
	// ends the exchange; it says nothing about which part of name and password was wrong.
	Step(in []byte) (out []byte, done bool, err error)
	// Principal is "User:" and the name, once Step has said done.
	Principal() string
	// Proof is the stored credential that the client has proved, once Step has said done.
	Proof() Proof
}

// Proof names the credential that a login was checked against. It is zero for a login that needs none.
type Proof struct {
	user      string
	mechanism Mechanism
	storedKey []byte
}

// Revoked reports whether the credential of a login has been deleted or replaced.
func (s *Store) Revoked(p Proof) bool {
	all, _ := s.User(p.user)
	return !bytes.Equal(all[p.mechanism].StoredKey, p.storedKey)
}

// ErrLogin is told for every login that fails: the client must not learn why.
var ErrLogin = errors.New("auth: authentication failed")

// NewLogin begins an exchange by a mechanism of Mechanisms; nil for another.
func (s *Store) NewLogin(mechanism string) Login {
	switch mechanism {
	case Plain:
		return &plainLogin{users: s}
	case ScramSHA256:
		return s.newScram(SHA256, scram.SHA256)
	case ScramSHA512:
		return s.newScram(SHA512, scram.SHA512)
	}
	return nil
}

// plainLogin is PLAIN (RFC 4616): one message, checked against any of the user's SCRAM credentials, so that no password
// is stored in clear.
type plainLogin struct {
	users *Store
	proof Proof
}

// plainMax bounds name and password: hashing costs time.
const plainMax = 1024

// Step is Login's.
func (l *plainLogin) Step(in []byte) ([]byte, bool, error) {
	parts := bytes.Split(in, []byte{0})
	if len(in) > 3*plainMax || len(parts) != 3 || !utf8.Valid(in) {
		return nil, false, ErrLogin
	}
	as, name, password := string(parts[0]), string(parts[1]), string(parts[2])
	if name == "" || password == "" || as != "" && as != name {
		return nil, false, ErrLogin
	}
	proof, ok := l.users.checkPassword(name, password)
	if !ok {
		return nil, false, ErrLogin
	}
	l.proof = proof
	return nil, true, nil
}

// Principal is Login's.
func (l *plainLogin) Principal() string { return UserPrefix + l.proof.user }

// Proof is Login's.
func (l *plainLogin) Proof() Proof { return l.proof }

// checkPassword takes as long for a name that does not exist as for one that does.
func (s *Store) checkPassword(name, password string) (Proof, bool) {
	c, ok := s.User(name)
	m := SHA256
	if ok {
		m = c.Has()[len(c.Has())-1]
	} else {
		c[m] = s.nobody(m, name)
	}
	return Proof{name, m, c[m].StoredKey}, c[m].proves(m, password) && ok
}

// scramLogin is SCRAM (RFC 5802, RFC 7677) without channel binding.
type scramLogin struct {
	conv  *scram.ServerConversation
	known bool
	proof Proof
	stray strayClient
}

func (s *Store) newScram(m Mechanism, f scram.HashGeneratorFcn) Login {
	l := &scramLogin{}
	server, err := f.NewServer(func(name string) (scram.StoredCredentials, error) {
		all, _ := s.User(name)
		c := all[m]
		if l.known = c.Iterations > 0; !l.known {
			c = s.nobody(m, name)
		}
		l.proof = Proof{name, m, c.StoredKey}
		l.stray = strayClient{mechanism: m, credential: c}
		return scram.StoredCredentials{KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: c.Iterations},
			StoredKey: c.StoredKey, ServerKey: c.ServerKey}, nil
	})
	if err != nil {
		return nil // no such hash
	}
	l.conv = server.NewConversation()
	return l
}

// Step is Login's. The attributes of a client that came in with a delegation token are not known here.
func (l *scramLogin) Step(in []byte) ([]byte, bool, error) {
	if l.conv.Done() || !utf8.Valid(in) {
		return nil, false, ErrLogin
	}
	out, err := l.conv.Step(escapeName(string(in)))
	ok := err == nil && (!l.conv.Done() || l.conv.Valid())
	if !ok {
		out, ok = l.stray.verify(string(in))
	} else if !l.conv.Done() {
		l.stray.expect(string(in), out)
	}
	if !ok || l.conv.Done() && !l.known {
		return nil, false, ErrLogin
	}
	if as := l.conv.AuthzID(); as != "" && as != l.conv.Username() || strings.Contains(string(in), "tokenauth=true") {
		return nil, false, ErrLogin
	}
	return []byte(out), l.conv.Done(), nil
}

// Principal is Login's.
func (l *scramLogin) Principal() string { return UserPrefix + l.conv.Username() }

// Proof is Login's.
func (l *scramLogin) Proof() Proof { return l.proof }

package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"

	"sekali/meta"
)

// interimSecret serves until EnsureSecret has stored one.
var interimSecret = []byte(rand.Text())

// EnsureSecret stores the secret from which the salts of unknown names are made, unless there is one. A salt that
// changed with a restart or from node to node would tell that its name is no user's.
func (s *Store) EnsureSecret(ctx context.Context) error {
	if len(s.now.Load().secret) > 0 {
		return nil
	}

	// If several nodes store one at once, all of them follow the last.
	return s.change(ctx, []meta.Op{{Key: secretKey, Value: []byte(rand.Text())}})
}

// nobody makes up a credential for a name that has none. What a client learns of it looks like a user's, and is the
// same each time.
func (s *Store) nobody(m Mechanism, name string) Credential {
	secret := s.now.Load().secret
	if len(secret) == 0 {
		secret = interimSecret
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(scramKey(m, name))) // a user has another salt for each mechanism

	n := m.hash()().Size()
	c := Credential{Salt: mac.Sum(nil)[:24], Iterations: IterationsDefault, StoredKey: make([]byte, n),
		ServerKey: make([]byte, n)}
	rand.Read(c.StoredKey)
	rand.Read(c.ServerKey)
	return c
}

package oauth

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
)

const (
	keysMax       = 100 // a token without a key id is tried with each
	rsaBitsMin    = 2048
	rememberedMax = 4096
)

type digest = [sha256.Size]byte

// keySet is one load of the provider's keys. It remembers the tokens that they have verified, since an HTTP client
// sends its token with every request. The next load starts with none, so a token does not outlive its key.
type keySet struct {
	keys    []jose.JSONWebKey
	skipped []string // each key that cannot be used, with the cause

	mu       sync.Mutex
	verified map[digest]Grant
}

// parseKeys reads a JWKS (RFC 7517). It decodes key by key, so that one of an unknown kind does not cost the others.
func parseKeys(text []byte) (*keySet, error) {
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	err := json.Unmarshal(text, &document)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return nil, fmt.Errorf("not a JSON Web Key Set: syntax error at byte %d", syntax.Offset)
	}
	if err != nil || document.Keys == nil {
		return nil, errors.New("not a JSON Web Key Set; use the jwks_uri of the provider's OpenID configuration")
	}
	if len(document.Keys) > keysMax {
		return nil, fmt.Errorf("the key set has more than %d keys", keysMax)
	}

	set := &keySet{verified: map[digest]Grant{}}
	for i, raw := range document.Keys {
		var fields map[string]any
		_ = json.Unmarshal(raw, &fields) // what is no object then lacks a type
		if key, err := parseKey(fields); err == nil {
			set.keys = append(set.keys, key)
		} else {
			id, _ := fields["kid"].(string)
			set.skipped = append(set.skipped, fmt.Sprintf("key %d with the id %.64q: %.200s", i+1, id, err))
		}
	}

	if len(set.keys) == 0 {
		const none = "the key set has no key for signatures: RSA of at least 2048 bits, ECDSA or Ed25519"
		return nil, errors.New(strings.Join(append([]string{none}, set.skipped...), "; "))
	}
	return set, nil
}

// base64URL turns the other spellings of base64 that providers publish into that of RFC 7515.
var base64URL = strings.NewReplacer("=", "", "+", "-", "/", "_")

// parseKey decodes only the fields that verify a signature, so that a flaw in another, such as x5t, costs no key.
func parseKey(fields map[string]any) (key jose.JSONWebKey, _ error) {
	used := map[string]any{}
	for name, value := range fields {
		switch text, _ := value.(string); name {
		case "kty", "crv", "kid", "alg", "use":
			used[name] = value
		case "n", "e", "x", "y":
			used[name] = base64URL.Replace(text)
		}
	}

	text, _ := json.Marshal(used) // it was JSON before
	if err := key.UnmarshalJSON(text); err != nil {
		return key, err
	}

	switch r, isRSA := key.Key.(*rsa.PublicKey); {
	case key.Use != "" && key.Use != "sig":
		return key, fmt.Errorf("its use is %q, not signatures", key.Use)
	case !key.IsPublic() || !key.Valid():
		return key, errors.New("it is no valid public key")
	case isRSA && r.N.BitLen() < rsaBitsMin:
		return key, fmt.Errorf("it has %d bits, and RSA needs %d", r.N.BitLen(), rsaBitsMin)
	}
	return key, nil
}

// verify checks a signature. A key that the token brings or points to (jwk, jku, x5c, x5u) is never used.
func (s *keySet) verify(signed *jose.JSONWebSignature) error {
	// A token that names a key is tried with that one alone, and its failure is then a wrong signature. Any other failure
	// may be for a key that is not loaded yet.
	header, failure := signed.Signatures[0].Header, errUnknownKey
	for _, key := range s.keys {
		if header.KeyID != "" {
			if header.KeyID != key.KeyID {
				continue
			}
			failure = errSignature
		}
		if key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if _, err := signed.Verify(key.Key); err == nil {
			return nil
		}
	}
	return failure
}

func (s *keySet) ids() []string {
	var ids []string
	for _, key := range s.keys {
		ids = append(ids, fmt.Sprintf("%.64s", key.KeyID))
	}
	return ids
}

func (s *keySet) recall(token digest) (Grant, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g, ok := s.verified[token]
	return g, ok
}

func (s *keySet) remember(token digest, g Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.verified) >= rememberedMax {
		clear(s.verified)
	}
	s.verified[token] = g
}

package auth

import (
	"crypto/hmac"
	"crypto/subtle"
	"encoding/base64"
	"strings"
)

// repeatedNonce verifies the final SCRAM message of librdkafka before 2.6.1, which the SCRAM library rejects: its nonce
// is the client's nonce followed by the combined one. Only that exact form is accepted. It contains the server's fresh
// nonce, and the proof covers the whole exchange, so it cannot be replayed.
type repeatedNonce struct {
	mechanism  Mechanism
	credential Credential
	final      string // the expected message without its proof; "": none is expected
	signed     string // the AuthMessage of RFC 5802
}

// expect takes the first two messages, once the library has validated the client's.
func (r *repeatedNonce) expect(clientFirst, serverFirst string) {
	bare, ok := strings.CutPrefix(clientFirst, "n,,") // librdkafka's only header; "biws" in base64
	if !ok {
		return
	}

	_, rest, _ := strings.Cut(bare, ",r=")
	own, _, _ := strings.Cut(rest, ",")
	combined, _, _ := strings.Cut(strings.TrimPrefix(serverFirst, "r="), ",")
	r.final = "c=biws,r=" + own + combined
	r.signed = bare + "," + serverFirst + "," + r.final
}

// verify returns the server's final message if the client's has the expected form and proves the password.
func (r *repeatedNonce) verify(clientFinal string) (serverFinal string, ok bool) {
	encoded, ok := strings.CutPrefix(clientFinal, r.final+",p=")
	if !ok || r.final == "" {
		return "", false
	}

	proof, err := base64.StdEncoding.DecodeString(encoded)
	clientKey := r.sign(r.credential.StoredKey)
	if err != nil || len(proof) != len(clientKey) {
		return "", false
	}

	// The proof is the client's key XOR its signature (RFC 5802). This recovers the key, whose hash must be the stored
	// one.
	subtle.XORBytes(clientKey, clientKey, proof)
	h := r.mechanism.hash()()
	h.Write(clientKey)
	if !hmac.Equal(h.Sum(nil), r.credential.StoredKey) {
		return "", false
	}
	return "v=" + base64.StdEncoding.EncodeToString(r.sign(r.credential.ServerKey)), true
}

func (r *repeatedNonce) sign(key []byte) []byte {
	mac := hmac.New(r.mechanism.hash(), key)
	mac.Write([]byte(r.signed))
	return mac.Sum(nil)
}

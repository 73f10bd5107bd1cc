package auth

import (
	"crypto/hmac"
	"crypto/subtle"
	"encoding/base64"
	"slices"
	"strings"
)

// strayClient verifies the final SCRAM message of two clients that stray from RFC 5802, and that the SCRAM library
// rejects. In librdkafka before 2.6.1, the nonce is the client's nonce followed by the combined one. kafka-python signs
// a name whose equals signs are not escaped.
//
// Only those exact forms are accepted. Each contains the server's fresh nonce, and the proof covers the whole exchange,
// so it cannot be replayed.
type strayClient struct {
	mechanism  Mechanism
	credential Credential
	finals     []string // the messages that may come, without their proof
	signed     string   // the AuthMessage of RFC 5802, up to the final message
}

// header is the only one that these clients send. In base64 it is "biws".
const header = "n,,"

var bareEquals = strings.NewReplacer("=2C", "=2C", "=3D", "=3D", "=", "=3D")

// escapeName escapes each equals sign in the name of a first message that begins no escape. Other messages pass.
func escapeName(message string) string {
	rest, ok := strings.CutPrefix(message, header+"n=")
	if !ok {
		return message
	}

	name, rest, _ := strings.Cut(rest, ",")
	return header + "n=" + bareEquals.Replace(name) + "," + rest
}

// expect takes the first two messages, once the library has validated the client's.
func (r *strayClient) expect(clientFirst, serverFirst string) {
	bare, ok := strings.CutPrefix(clientFirst, header)
	if !ok {
		return
	}

	_, rest, _ := strings.Cut(bare, ",r=")
	own, _, _ := strings.Cut(rest, ",")
	combined, _, _ := strings.Cut(strings.TrimPrefix(serverFirst, "r="), ",")
	r.finals = []string{"c=biws,r=" + combined, "c=biws,r=" + own + combined}
	r.signed = bare + "," + serverFirst + ","
}

// verify returns the server's final message if the client's has an expected form and proves the password.
func (r *strayClient) verify(clientFinal string) (serverFinal string, ok bool) {
	final, encoded, _ := strings.Cut(clientFinal, ",p=")
	if !slices.Contains(r.finals, final) {
		return "", false
	}

	proof, err := base64.StdEncoding.DecodeString(encoded)
	clientKey := r.sign(r.credential.StoredKey, final)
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
	return "v=" + base64.StdEncoding.EncodeToString(r.sign(r.credential.ServerKey, final)), true
}

func (r *strayClient) sign(key []byte, final string) []byte {
	mac := hmac.New(r.mechanism.hash(), key)
	mac.Write([]byte(r.signed + final))
	return mac.Sum(nil)
}

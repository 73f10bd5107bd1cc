package tlsconf

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
)

// A file passes through each of its lengths while it is written.
func TestHalfWrittenFileIsNotTaken(t *testing.T) {
	key, own, issuer := encryptedKeys(t)["traditional"], storeFile(t, "forms/node.crt"), storeFile(t, "ca.pem")
	whole := slices.Concat(key, own, issuer)
	file, clk := whole, clock.NewSim(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())

	r := Renewal[string]{Source: "node.pem", Clock: clk}
	r.Read = func() ([][]byte, error) { return [][]byte{file}, nil }
	r.Parse = func(files [][]byte) (string, Validity, error) {
		chain, err := chainOf(t, files[0], "", keyPassword)
		return chain, ChainValidity(files[0]), err
	}
	if got, err := r.Current(); got != "node ca" || err != nil {
		t.Fatalf("the chain is %q, %v", got, err)
	}

	// A file that ends between two blocks cannot be told from a whole one.
	between := len(key) + len(own)
	for n := range len(whole) - len("\r\n") {
		if n >= between-len("\r\n") && n < between+len("-----B") {
			continue
		}
		file = whole[:n]
		if got, err := r.Current(); got != "node ca" || err == nil || !strings.HasPrefix(err.Error(), "node.pem: ") {
			t.Fatalf("after %d of %d bytes the chain is %q, %v", n, len(whole), got, err)
		}
	}

	file = whole[:between]
	if got, err := r.Current(); got != "node" || err != nil {
		t.Errorf("the chain of a whole file is %q, %v", got, err)
	}
}

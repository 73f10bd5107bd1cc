package s3

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
)

func TestRenewedCAFile(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(echoKey))
	defer server.Close()
	renewed := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	old, err := os.ReadFile("../../base/tlsconf/testdata/ca.pem")
	if err != nil {
		t.Fatal(err)
	}

	dir, clk := t.TempDir(), clock.NewSim(time.Now().UnixMilli())
	s := open(t, bucket.Config{Endpoint: server.URL, CAFile: write(t, dir, string(old))}, clk)
	wantError(t, s.Delete(t.Context(), "a"), "unknown authority")

	write(t, dir, string(old)+renewed[:200])
	clk.Advance(caLookEvery)
	wantError(t, s.Delete(t.Context(), "a"), "sekali.tier.ca.file is not in force")

	for _, text := range []string{renewed, ""} {
		write(t, dir, text)
		clk.Advance(caLookEvery)
		wantKey(t, s, "env env")
	}
}

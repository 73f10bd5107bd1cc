package main

import (
	"strings"
	"testing"
)

func TestWalletTakesAFeeAndDeclinesAnOverdraft(t *testing.T) {
	broker, s := start(t, service.createWallet, service.runWallet)
	transfers := func(lines ...string) {
		for _, line := range lines {
			if err := s.sendTransfer(t.Context(), strings.Fields(line)); err != nil {
				t.Fatal(err)
			}
		}
	}

	transfers("t1 outside ana 1000", "t2 ana budi 600")
	broker.PowerCut()
	broker.Restart()
	transfers("t2 ana budi 600", "t3 ana budi 390", "t4 ana ana 380")

	expect(t, broker, "receipts", `{"id":"t1","outcome":"booked"}`, `{"id":"t2","outcome":"booked"}`,
		`{"id":"t3","outcome":"declined"}`, `{"id":"t4","outcome":"booked"}`)

	var out strings.Builder
	err := s.printBalances(t.Context(), []string{"ana", "budi", "citra", "fees"}, &out)
	if want := "ana 380\nbudi 600\ncitra 0\nfees 20\n"; err != nil || out.String() != want {
		t.Fatalf("the balances are %q and %v, want %q", &out, err, want)
	}
}

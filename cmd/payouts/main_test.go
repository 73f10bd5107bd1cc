package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"sekali"
)

func TestEachBalanceIsThatOfARunInOrder(t *testing.T) {
	var out strings.Builder
	run(t, io.MultiWriter(&out, t.Output()), options{outage: 2 * time.Second})

	for _, want := range []string{
		"14 payments of account-0 wait behind its letter",
		"300 payments, 300 bookings, 300 records in booked.",
		"Of 20 accounts, 20 have the balance and 20 the statement of a run in order.",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q", want)
		}
	}
}

func TestTheAuditNoticesAWithdrawalBeforeItsDeposit(t *testing.T) {
	deposit, withdrawal := payment{"p1", 100}, payment{"p2", -60}
	inOrder := newReference()
	inOrder.book("a", deposit)
	inOrder.book("a", withdrawal)

	b := newBank()
	var output []sekali.Stored
	for _, p := range []payment{withdrawal, deposit} {
		booking, err := b.Book(t.Context(), p.ID, "a", p.Cents)
		if err != nil {
			t.Fatal(err)
		}
		output = append(output, sekali.Stored{Record: sekali.Record{Key: []byte("a"), Value: []byte(booking)}})
	}

	summary, agrees := inOrder.audit(b, output)
	if agrees || !strings.Contains(summary, "0 have the balance and 0 the statement") {
		t.Errorf("the audit passes: %v\n%s", agrees, summary)
	}
}

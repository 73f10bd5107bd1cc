package main

import (
	"fmt"
	"slices"

	"sekali"
)

// reference is a run in order: each payment is booked as it is sent, with no queue and no failure.
type reference struct {
	balances   balances
	statements map[string][]string // by account
	payments   int
}

func newReference() *reference {
	return &reference{balances: balances{}, statements: map[string][]string{}}
}

func (r *reference) book(account string, p payment) {
	r.payments++
	r.statements[account] = append(r.statements[account], r.balances.book(p.ID, account, p.Cents))
}

// audit compares the bank's books and the workers' output with the run in order. It reports whether they agree.
func (r *reference) audit(b *bank, output []sekali.Stored) (summary string, agrees bool) {
	statements := map[string][]string{}
	for _, record := range output {
		account := string(record.Key)
		statements[account] = append(statements[account], string(record.Value))
	}

	equalBalances, equalStatements := 0, 0
	for account, want := range r.statements {
		if b.balances[account] == r.balances[account] {
			equalBalances++
		}
		if slices.Equal(statements[account], want) {
			equalStatements++
		}
	}

	summary = fmt.Sprintf("%d payments, %d bookings, %d records in booked. "+
		"The bank refused %d calls and got %d repeats.\n"+
		"Of %d accounts, %d have the balance and %d the statement of a run in order.\n",
		r.payments, len(b.bookings), len(output), b.refused, b.repeated, len(r.statements), equalBalances, equalStatements)

	once := len(b.bookings) == r.payments && len(output) == r.payments
	inOrder := equalBalances == len(r.statements) && equalStatements == len(r.statements)
	return summary, once && inOrder
}

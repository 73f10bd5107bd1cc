package coord

import (
	"slices"

	"sekali/internal/twophase"
)

// This file is for a repair that has given up records of a journal. Any of them may have marked a transaction as
// prepared, whose database has committed since, so such a transaction must not time out.

// initsUnknown, in a prepared id's count of initialisations, says that its token may not be the one that its program
// was given. The program's recipe would then decide wrongly, so recover is rejected.
const initsUnknown = 3

// recordsToPrepare is how many records lead from an id without a claim to a prepared transaction.
const recordsToPrepare = 4

func (t *txn) needsOperator() bool { return t.isPrepared() && t.two.inits == initsUnknown }

// NeedsOperator reports whether the record is of a prepared transaction whose token is a guess of a repair.
func (l Logged) NeedsOperator() bool { return l.txn().needsOperator() }

// Decided returns the commit or abort that InDoubt has replaced although it may be that of the same transaction, or
// nil. Below transaction version 2 a decision does not raise the epoch, so the next transaction looks the same.
func (l Logged) Decided() *Logged { return l.decided }

// InDoubt returns the record that keeps an id's transaction prepared, if it may have been. l is the id's last known
// record, and up to lost later ones are gone. open is what one of its producer ids has open, under one epoch.
func (l Logged) InDoubt(lost int64, open []OpenTxn) (Logged, bool) {
	t := l.txn()
	pid, epoch := t.pid, t.epoch
	if len(open) > 0 {
		pid, epoch = open[0].PID, open[0].Epoch
	}

	same := pid == t.pid && epoch == t.epoch
	tooFewEpochs := pid == t.pid && epoch-t.epoch < 2 // recover and init each raise the epoch
	switch {
	// Nothing was lost, or what is open is older than the record, or has an epoch that no client gets.
	case lost == 0, pid == t.pid && epoch < t.epoch, epoch > maxClientEpoch:
		return l, false
		// One lost record can only have prepared the transaction that l has open. Behind several, only one that is open in a
		// partition is kept.
	case lost == 1 && (t.state != Ongoing || !same || t.isPrepared()), lost > 1 && len(open) == 0:
		return l, false
		// The id had no claim, and too little has happened since for a recover and a prepare.
	case t.two == nil && (lost < recordsToPrepare || tooFewEpochs):
		return l, false
	}

	if same && l.ClientTV < 2 && (t.state == PrepareCommit || t.state == PrepareAbort) {
		decided := l
		l.decided = &decided
	}

	two := twoPhase{claim: 1}
	if t.two != nil {
		two = *t.two
	}

	// If l is not of the open transaction, its partitions and its start say nothing about that one.
	if !same || t.state != Ongoing {
		l.TPs = nil
		l.NextPID, l.NextEpoch = -1, -1
		l.LastEpoch = -1
		l.StartedMs = l.UpdatedMs
	}

	// Behind one lost record the token is exact, since only that can be the prepare. Behind several it is a guess.
	if lost > 1 {
		two.inits = initsUnknown
	}
	if !same || !two.marked {
		two.count++
	}
	two.marked, two.sinceMs = true, max(l.UpdatedMs, 0)

	l.TPs = slices.Clone(l.TPs)
	for _, o := range open {
		l.TPs = append(l.TPs, o.TP)
	}

	l.TPs = sortTPs(l.TPs)

	l.State = Ongoing
	l.PID, l.Epoch = pid, epoch
	l.RemainingMs = noRemaining
	l.two = &two
	l.Prepared = l.txn().mark()
	return l, true
}

// Orphan is InDoubt for a transaction whose producer id is in no record that is left. It gets an id of its own.
func Orphan(txnID string, open []OpenTxn, nowMs int64) (Logged, bool) {
	const anyTimeoutMs = 60_000 // it has no effect on a prepared transaction
	l := Logged{Info: Info{TxnID: txnID, PID: -1, TimeoutMs: anyTimeoutMs}, PrevPID: -1, UpdatedMs: nowMs}
	return l.InDoubt(recordsToPrepare, open)
}

func operatorAdvice(token twophase.Token) string {
	return "a repair has lost records of this transactional id, so the token " + token.String() + " of its open " +
		"transaction may not be the one in the database; compare the transaction's records with the database, and " +
		"decide with sekali txn terminate"
}

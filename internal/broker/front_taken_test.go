package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/twophase"
)

func TestWriterReportsATakenTransaction(t *testing.T) {
	ctx, c := frontContext(t), start(t, frontConfig).Front().As(front.Owner)
	for id, unknown := range map[string]bool{
		"append-prepare-commit": true, "append-prepare-commit-append": true, "append-prepare-commit-fail": true,
		"append-prepare-recover": true, "append-prepare-fail": true, "append-prepare-recover-commit": true,
		"append-recover": false, "append-recover-append": false, "recover-append": false,
	} {
		frontWant(t, "create", c.EnsureTopic(ctx, id, 1, nil), nil)
		claim, _, err := c.TwoPhase().Recover(ctx, id)
		frontWant(t, "claim", err, nil)
		w, err := c.Writer(ctx, id, time.Minute)
		frontWant(t, "writer", err, nil)
		err = w.Transact(ctx, func(tx *front.Tx) (err error) {
			var token twophase.Token
			for step := range strings.SplitSeq(id, "-") {
				frontWant(t, id+": before "+step, err, nil)
				switch step {
				case "append":
					err = txAppend(ctx, id, "a")(tx)
				case "prepare":
					token, err = c.TwoPhase().Prepare(ctx, id, claim)
				case "recover":
					_, _, err = c.TwoPhase().Recover(ctx, id)
				case "commit":
					err = c.TwoPhase().Complete(ctx, id, token, true)
					frontWantValues(t, c, id, "a")
				case "fail":
					err = errors.New("the function failed")
				}
			}
			return err
		})
		if !errors.Is(err, front.ErrFenced) || errors.Is(err, front.ErrUnknownOutcome) != unknown {
			t.Errorf("%s: %v; want it fenced, and the outcome unknown: %v", id, err, unknown)
		}
	}
}

func TestWriterReportsAnAbortWithoutResponse(t *testing.T) {
	t.Parallel()
	ctx, n := frontContext(t), start(t, frontConfig)
	other := n.Front().As(front.Owner)
	c, link := connectLossy(t, func(addr string) string { return addr }, n.addr)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	claim, _, err := other.TwoPhase().Recover(ctx, "w")
	frontWant(t, "claim", err, nil)
	w, err := c.Writer(ctx, "w", time.Minute)
	frontWant(t, "writer", err, nil)
	var token twophase.Token
	failed := errors.New("the function failed")
	err = w.Transact(ctx, func(tx *front.Tx) (err error) {
		frontWant(t, "append", txAppend(ctx, "t", "a")(tx), nil)
		token, err = other.TwoPhase().Prepare(ctx, "w", claim)
		frontWant(t, "prepare", err, nil)
		link.lose(kmsg.EndTxn, 1<<30, func() {})
		return failed
	})
	if !errors.Is(err, front.ErrUnknownOutcome) || !errors.Is(err, failed) || errors.Is(err, front.ErrFenced) {
		t.Errorf("%v; want an unknown outcome with the function's error", err)
	}
	frontWant(t, "complete", other.TwoPhase().Complete(ctx, "w", token, true), nil)
	frontWantValues(t, other, "t", "a")
}

func TestEmptyTransactionTellsATimeoutFromASuccessor(t *testing.T) {
	ctx, c := frontContext(t), start(t, frontConfig).Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	empty := func(*front.Tx) error { return nil }
	w, err := c.Writer(ctx, "w", 50*time.Millisecond)
	frontWant(t, "writer", err, nil)
	frontWant(t, "a slow transaction", w.Transact(ctx, func(tx *front.Tx) error {
		err := txAppend(ctx, "t", "a")(tx)
		frontWantValues(t, c, "t") // waits for the abort
		return err
	}), front.ErrFenced)
	frontWant(t, "after the timeout", w.Transact(ctx, empty), nil)
	_, err = c.Writer(ctx, "w", time.Minute)
	frontWant(t, "successor", err, nil)
	frontWant(t, "beside the successor", w.Transact(ctx, txAppend(ctx, "t", "b")), front.ErrFenced)
	frontWant(t, "after that", w.Transact(ctx, empty), front.ErrFenced)
}

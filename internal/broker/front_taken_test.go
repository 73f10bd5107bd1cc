package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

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

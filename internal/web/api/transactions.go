package api

import (
	"bytes"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/front"
	"sekali/internal/twophase"
	"sekali/internal/web/problem"
)

func (c *call) recoverTxn() error {
	id, err := c.name("id")
	if err == nil && len(bytes.TrimSpace(c.body)) > 0 {
		err = decode(c.body, func(*decoder, string) bool { return false })
	}
	if err != nil {
		return err
	}

	claim, token, err := c.as.TwoPhase().Recover(c.ctx, id)
	if err != nil {
		return twoPhaseProblem(err)
	}

	var kept *string
	if !token.IsZero() {
		kept = new(token.String())
	}
	return c.respond(struct {
		Claim string  `json:"claim"`
		Token *string `json:"token"`
	}{claim.String(), kept})
}

func parsePrepare(body []byte, l *Limits) (claim twophase.Claim, accepts []front.Receipt, err error) {
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "claim":
			claim = parsed(d, twophase.ParseClaim)
		case "accept":
			accepts = d.receipts(l.Records)
		default:
			return false
		}
		return true
	}, "claim")
	return claim, accepts, err
}

func (c *call) prepareTxn() error {
	id, err := c.name("id")
	if err != nil {
		return err
	}
	claim, accepts, err := parsePrepare(c.body, &c.Limits)
	if err == nil {
		err = c.authorize(receiptNeeds(accepts))
	}
	if err != nil {
		return err
	}

	token, err := c.as.PrepareAccepting(c.ctx, id, claim, accepts)
	if err != nil {
		return twoPhaseProblem(err)
	}
	return c.respond(map[string]string{"token": token.String()})
}

func parseComplete(body []byte) (token twophase.Token, commit bool, err error) {
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "token":
			token = parsed(d, twophase.ParseToken)
		case "commit":
			commit = d.boolean()
		default:
			return false
		}
		return true
	}, "token", "commit")
	return token, commit, err
}

func (c *call) completeTxn() error {
	id, err := c.name("id")
	if err != nil {
		return err
	}
	token, commit, err := parseComplete(c.body)
	if err != nil {
		return err
	}

	if err := c.as.TwoPhase().Complete(c.ctx, id, token, commit); err != nil {
		return twoPhaseProblem(err)
	}
	return c.respond(map[string]bool{"committed": commit})
}

// parsed reads a string that parse must accept.
func parsed[T any](d *decoder, parse func(string) (T, error)) T {
	v, err := parse(string(d.text()))
	if err != nil {
		d.fail("%v", err)
	}
	return v
}

func twoPhaseProblem(err error) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced):
		return newProblem(front.ErrFenced, "%v", err)
	case errors.Is(err, kerr.InvalidTxnState):
		return problem.New(http.StatusConflict, "transaction-state", "%v", err)
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return newProblem(front.ErrDenied, "%v", err)
	case errors.Is(err, kerr.InvalidRequest):
		return invalid("%v", err)
	case errors.Is(err, kerr.UnsupportedVersion):
		return newProblem(front.ErrUnavailable, "%v", err)
	}
	return mayBeDone(err)
}

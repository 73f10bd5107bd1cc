package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/twophase"
)

// txnCall is what the commands about a prepared transaction share.
type txnCall struct {
	clientFlags
	ID   string `arg:"" name:"transactional-id"`
	JSON bool   `name:"json" help:"JSON instead of text."`
}

// txnResult is the JSON of a call. A field that the call does not have is left out.
type txnResult struct {
	ID      string `json:"transactional_id"`
	Base64  string `json:"transactional_id_base64,omitempty"`
	Claim   string `json:"claim,omitempty"`
	Token   string `json:"token,omitempty"`
	Outcome string `json:"outcome,omitempty"`
}

// call runs fn, and prints its result: as JSON, or its words on one line.
func (c *txnCall) call(io streams, verb string, fn func(context.Context, twophase.Client) (txnResult, error)) error {
	if c.ID == "" {
		return errors.New("the transactional id is empty")
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		r, err := fn(ctx, twophase.Client{Via: cl})
		if errors.Is(err, kerr.TransactionalIDAuthorizationFailed) && !hasReason(err) {
			err = explain(err, "the ACLs Write and TwoPhaseCommit on the transactional id are needed")
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", verb, cell(c.ID), err)
		}

		if c.JSON {
			r.ID, r.Base64 = c.ID, exactName(c.ID)
			return printJSON(io.out, r)
		}
		_, err = fmt.Fprintln(io.out, strings.Join(strings.Fields(r.Outcome+" "+r.Claim+" "+r.Token), " "))
		return err
	})
}

func hasReason(err error) bool {
	rejected, ok := errors.AsType[*twophase.Error](err)
	return ok && rejected.Reason != ""
}

type txnRecoverCmd struct{ txnCall }

// Run prints the claim and, if a prepared transaction was kept, its token.
func (c *txnRecoverCmd) Run(io streams) error {
	return c.call(io, "recover", func(ctx context.Context, calls twophase.Client) (txnResult, error) {
		claim, token, err := calls.Recover(ctx, c.ID)
		return txnResult{Claim: claim.String(), Token: token.String()}, err
	})
}

type txnPrepareCmd struct {
	txnCall
	Claim string `name:"claim" required:"" help:"The fencing token, which txn recover prints as the claim."`
}

// Run prints the token of the open transaction, which is prepared from now on.
func (c *txnPrepareCmd) Run(io streams) error {
	claim, err := twophase.ParseClaim(c.Claim)
	if err != nil {
		return fmt.Errorf("--claim: %w", err)
	}
	return c.call(io, "prepare", func(ctx context.Context, calls twophase.Client) (txnResult, error) {
		token, err := calls.Prepare(ctx, c.ID, claim)
		return txnResult{Token: token.String()}, err
	})
}

type txnCompleteCmd struct {
	txnCall
	Token  string `name:"token" required:"" help:"The token of the prepared transaction."`
	Commit bool   `name:"commit" help:"Commit the transaction. Use this only if your database has stored the token."`
	Abort  bool   `name:"abort" help:"${complete_abort}"`
}

func (c *txnCompleteCmd) token() (twophase.Token, error) {
	token, err := twophase.ParseToken(c.Token)
	switch {
	case err != nil:
		return token, fmt.Errorf("--token: %w", err)
	case c.Commit == c.Abort:
		return token, errors.New("give either --commit or --abort")
	}
	return token, nil
}

// Run decides the transaction, and prints the outcome and the token.
func (c *txnCompleteCmd) Run(io streams) error {
	token, err := c.token()
	if err != nil {
		return err
	}
	return c.call(io, "complete", func(ctx context.Context, calls twophase.Client) (txnResult, error) {
		r := txnResult{Token: c.Token, Outcome: "aborted"}
		if c.Commit {
			r.Outcome = "committed"
		}
		return r, calls.Complete(ctx, c.ID, token, c.Commit)
	})
}

// txnTerminateCmd ends a transaction for an operator, and shows it first. With a token it is complete.
type txnTerminateCmd struct {
	txnCall
	Token   *string `name:"token" help:"${terminate_token}"`
	Commit  bool    `name:"commit" help:"${terminate_commit}"`
	Abort   bool    `name:"abort" help:"${terminate_abort}"`
	Execute bool    `name:"execute" help:"Do it; without this flag nothing changes."`
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *txnTerminateCmd) Validate() error {
	if c.Commit && c.Token == nil {
		return errors.New("--commit needs --token: only a prepared transaction can be committed by hand")
	}
	return nil
}

// Run ends the transaction with --execute, and else prints what that would do.
func (c *txnTerminateCmd) Run(io streams) error {
	if c.Token == nil {
		return c.abortOpen(io)
	}

	complete := txnCompleteCmd{c.txnCall, *c.Token, c.Commit, c.Abort}
	token, err := complete.token()
	if err != nil {
		return err
	}
	if c.Execute {
		return complete.Run(io)
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		all, err := describePrepared(ctx, cl, []string{c.ID})
		switch {
		case err != nil:
			return err
		case len(all) == 0:
			return fmt.Errorf("%s has no prepared transaction; see: sekali txn list --prepared", cell(c.ID))
		case all[0].Token != token.String():
			return fmt.Errorf("the prepared transaction of %s has the token %s, not %s", cell(c.ID), all[0].Token, token)
		}

		verb, stored := "abort", "does not hold"
		if c.Commit {
			verb, stored = "commit", "holds"
		}
		t := all[0]
		if c.JSON {
			return printJSON(io.out, struct {
				preparedTxn
				Would string `json:"would"`
			}{t, verb})
		}
		_, err = fmt.Fprintf(io.out, "would %s transaction %s of %s, prepared %v ago, in %s\n"+
			"That is right only if its program is stopped and its database %s this token.\n"+
			"Nothing was changed; add --execute.\n", verb, t.Token, cell(t.ID), age(t.Since), t.where(), stored)
		return err
	})
}

// preparedTxn is a line of txn list --prepared.
type preparedTxn struct {
	listedTxn
	Base64     string            `json:"transactional_id_base64,omitempty"`
	Token      string            `json:"token"`
	Since      int64             `json:"prepared_ms"`
	Started    int64             `json:"started_ms"`
	Partitions []topicPartitions `json:"partitions"`
}

func (t *preparedTxn) where() string {
	var words []string
	for _, p := range t.Partitions {
		words = append(words, p.Name+":"+joinInts(p.Partitions))
	}
	if len(words) == 0 {
		return "-"
	}
	return strings.Join(words, " ")
}

// describePrepared returns the prepared transactions of some ids, ordered by id. An id that is unknown has none.
func describePrepared(ctx context.Context, cl *kgo.Client, ids []string) ([]preparedTxn, error) {
	all := []preparedTxn{}
	if len(ids) == 0 {
		return all, nil
	}

	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = ids
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	for i := range resp.TransactionStates {
		st := &resp.TransactionStates[i]
		if err := kerr.ErrorForCode(st.ErrorCode); err != nil && !errors.Is(err, kerr.TransactionalIDNotFound) {
			return nil, fmt.Errorf("describe %s: %w", cell(st.TransactionalID), err)
		}
		mark := twophase.MarkOf(&st.UnknownTags)
		if mark.Token.IsZero() {
			continue
		}

		t := preparedTxn{listedTxn: listedTxn{st.TransactionalID, st.State, st.ProducerID},
			Base64: exactName(st.TransactionalID), Token: mark.Token.String(), Since: mark.SinceMs,
			Started: st.StartTimestamp, Partitions: []topicPartitions{}}
		for _, topic := range st.Topics {
			t.Partitions = append(t.Partitions, topicPartitions{topic.Topic, topic.Partitions})
		}
		all = append(all, t)
	}

	slices.SortFunc(all, func(a, b preparedTxn) int { return strings.Compare(a.ID, b.ID) })
	return all, nil
}

// listPrepared is txn list --prepared.
func (c *txnListCmd) listPrepared(io streams) error {
	if len(c.States) > 0 && !slices.Contains(c.States, "Ongoing") {
		return errors.New("a prepared transaction is in the state Ongoing: leave out --state")
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		listed, err := listTransactions(ctx, kadm.NewClient(cl), c.Producers, []string{"Ongoing"})
		if err != nil {
			return unwrapShards(err)
		}
		all, err := describePrepared(ctx, cl, listed.TransactionalIDs())
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(t preparedTxn) bool { return c.Longer > 0 && age(t.Started) <= c.Longer })
		if c.JSON {
			return printJSON(io.out, all)
		}

		var rows [][]string
		for _, t := range all {
			rows = append(rows, []string{t.ID, t.Token, age(t.Since).String(), t.where()})
		}
		return printTable(io.out, []string{"TRANSACTIONAL-ID", "TOKEN", "AGE", "PARTITIONS"}, rows)
	})
}

// addTokens gives those of the described ids that have a prepared transaction its token.
func addTokens(ctx context.Context, cl *kgo.Client, all []describedTxn) error {
	var open []string
	for _, t := range all {
		if t.State == "Ongoing" {
			open = append(open, t.ID)
		}
	}

	prepared, err := describePrepared(ctx, cl, open)
	tokens := map[string]string{}
	for _, t := range prepared {
		tokens[t.ID] = t.Token
	}
	for i := range all {
		all[i].Token = tokens[all[i].ID]
	}
	return err
}

// rejectPrepared returns an error if the transaction of t, which may be nil, is prepared.
func rejectPrepared(ctx context.Context, cl *kgo.Client, t *kadm.DescribedTransaction) error {
	if t == nil {
		return nil
	}
	prepared, err := describePrepared(ctx, cl, []string{t.TxnID})
	if len(prepared) == 0 {
		return err
	}
	return fmt.Errorf("the transaction of %s is prepared as %s, and its database may have committed: start its program, "+
		"or end it in all partitions with sekali txn terminate", cell(t.TxnID), prepared[0].Token)
}

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// recoverTxn returns the claim, and the token of the prepared transaction if there is one.
func recoverTxn(ctx context.Context) (claim, token string, err error) {
	line, err := sekaliTxn(ctx, "recover", txnID)
	claim, token, _ = strings.Cut(line, " ")
	return claim, token, err
}

func prepareTxn(ctx context.Context, claim string) (token string, err error) {
	return sekaliTxn(ctx, "prepare", txnID, "--claim", claim)
}

func completeTxn(ctx context.Context, token string, commit bool) error {
	outcome := "--abort"
	if commit {
		outcome = "--commit"
	}
	_, err := sekaliTxn(ctx, "complete", txnID, "--token", token, outcome)
	return err
}

// sekaliTxn runs the sekali of the PATH, which finds its broker in SEKALI_BOOTSTRAP, and returns the line it prints.
func sekaliTxn(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "sekali", append([]string{"txn"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("sekali txn %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}

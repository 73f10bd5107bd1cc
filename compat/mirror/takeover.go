package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

const mirrorName = "standby"

// mirrorArgs are the arguments of `sekali mirror VERB`, with the sides that it needs.
func (r *round) mirrorArgs(verb string, flags ...string) []string {
	args := append([]string{"mirror", verb, mirrorName}, flags...)
	side := func(s *site, addrFlag, configFlag string) {
		if args = append(args, addrFlag, strings.Join(s.mirrorAddrs, ",")); r.secured {
			args = append(args, configFlag, r.clientFile(s))
		}
	}
	if side(r.to, "-b", "--command-config"); verb == "run" || verb == "switch" {
		side(r.from, "--from", "--from-config")
	}
	return args
}

func (r *round) startMirror(context.Context) (err error) {
	args := r.mirrorArgs("run")
	if !r.secured {
		args = append(args, "--no-acls")
	}
	r.mirror, err = r.launch("mirror", exec.Command(r.sekali, args...))
	return err
}

// patience is the time limit of a command. It is below the round's, so that the command can say what it waited for.
func (r *round) patience() string { return (r.limit / 2).String() }

// awaitCut takes `status --wait` at its word: all that was acknowledged before it must survive.
func (r *round) awaitCut(ctx context.Context) error {
	r.sent.demand()
	_, err := r.command(ctx, r.mirrorArgs("status", "--wait", r.patience())...)
	return err
}

// rejectedSwitch expects a switch to fail for this reason. On a slow machine it may time out before it has found one.
func (r *round) rejectedSwitch(ctx context.Context, reason *regexp.Regexp, quiet string) error {
	for {
		out, err := r.command(ctx, r.mirrorArgs("switch", "--quiet", quiet, "--timeout", "3s")...)
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
			return errors.Join(fmt.Errorf("the switch must exit with 1 and name %s: %s", reason, out), err)
		}
		if reason.MatchString(out) {
			return nil
		}
	}
}

var (
	namesWriter   = regexp.MustCompile(`transactional id "|producer \d`)
	namesPrepared = regexp.MustCompile(decided + "|" + ledger)
)

func (r *round) switchOver(ctx context.Context) error {
	if err := r.rejectedSwitch(ctx, namesWriter, "2500ms"); err != nil {
		return err
	}
	r.from.stopClients()
	if !r.kafka {
		if err := r.rejectedSwitch(ctx, namesPrepared, "100ms"); err != nil {
			return err
		}
	}
	if err := errors.Join(r.commitPrepared(ctx), r.from.AwaitInSync(ctx)); err != nil {
		return err
	}
	r.sent.demand()
	r.mirror.mayExit.Store(true)
	if err := r.execute(ctx); err != nil {
		return err
	}
	return errors.Join(r.awaitMirrorExit(ctx), r.compareSides(ctx))
}

// These match the lines in which `promote` lists the transactions that it would end.
var (
	wouldCommit = regexp.MustCompile(`(?m)^would commit the transaction `)
	wouldAbort  = regexp.MustCompile(`(?m)^would abort the transaction `)
)

// showPromotion returns the plan, and counts its transactions.
func (r *round) showPromotion(ctx context.Context) (string, error) {
	out, err := r.command(ctx, r.mirrorArgs("promote")...)
	r.counts[colCommitted] = len(wouldCommit.FindAllString(out, -1))
	r.counts[colAborted] = len(wouldAbort.FindAllString(out, -1))
	return out, err
}

func (r *round) promote(ctx context.Context) error {
	if err := errors.Join(r.commitPrepared(ctx), r.prepare(ctx, inDoubt), r.awaitCut(ctx)); err != nil {
		return err
	}
	if err := r.destroySource(ctx); err != nil {
		return err
	}
	out, err := r.showPromotion(ctx)
	if err != nil {
		return err
	}
	if !r.kafka && !strings.Contains(out, inDoubt) {
		return fmt.Errorf("promote does not name the prepared transaction: %s", out)
	}
	if r.mirror != nil {
		r.mirror.mayExit.Store(true)
	}
	brief, cancel := context.WithTimeout(ctx, rand.N(300*time.Millisecond))
	defer cancel()
	if err := r.execute(brief); err != nil {
		if brief.Err() == nil {
			return err
		}
		r.noteKill("the promotion")
		if err := r.execute(ctx); err != nil {
			return err
		}
	}
	return errors.Join(r.commitInDoubt(ctx), r.awaitMirrorExit(ctx))
}

// execute runs the round's takeover command.
func (r *round) execute(ctx context.Context) error {
	args := r.mirrorArgs("promote", "--execute")
	if r.loss == notLost {
		args = r.mirrorArgs("switch", "--quiet", "1s", "--timeout", r.patience())
	}
	_, err := r.command(ctx, args...)
	return err
}

func (r *round) awaitMirrorExit(ctx context.Context) error {
	if r.mirror == nil {
		return nil
	}
	if err := r.mirror.wait(ctx); err != nil || r.mirror.cmd.ProcessState.Success() {
		return err
	}
	return fmt.Errorf("after the takeover, the mirror ended with %v", r.mirror.cmd.ProcessState)
}

// repeatTakeover checks that a late repeat of the command rewinds no group (M12).
func (r *round) repeatTakeover(ctx context.Context) error {
	sub := subscription{booking, invoices}
	before, err := r.to.committed(ctx, sub)
	if err := errors.Join(err, r.execute(ctx)); err != nil {
		return err
	}
	now, err := r.to.committed(ctx, sub)
	if err == nil && !now.reach(before) {
		return fmt.Errorf("group %s went back from %v to %v", sub.group, before, now)
	}
	return err
}

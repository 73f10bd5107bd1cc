package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

// resolve is how far the operator goes when a command shows a plan or refuses.
type resolve int

const (
	asPrinted resolve = iota // confirms nothing
	cautious                 // confirms a plan that names no loss
	reckless                 // confirms any plan, and accepts the loss that a refusal names
)

const (
	// lingerFor lets every periodic chore of a daemon run. A machine too busy for that hides a fault, but reports none.
	lingerFor = 3 * time.Second
	lookEvery = 1500 * time.Millisecond
	// repeatAfter is when advice that is still shown is followed again.
	repeatAfter = 10 * time.Second
	// commandLimit ends a command that waits for something which the round does later.
	commandLimit = 15 * time.Second
	// chainMax bounds the commands of which each is advised by the one before.
	chainMax = 5
)

// sekali runs a command against a cluster, and returns both of its output streams.
func (r *round) sekali(ctx context.Context, c *localcluster.Cluster, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, max(commandLimit, r.Patience/4))
	defer cancel()
	cmd := exec.CommandContext(ctx, r.Daemon, args...)
	cmd.Dir = r.Dir
	cmd.Env = slices.Concat(localcluster.Environ(), r.clock.env(0),
		[]string{"SEKALI_BOOTSTRAP=" + strings.Join(c.Addrs(), ",")})
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must runs a command that has to succeed.
func (r *round) must(ctx context.Context, args ...string) error {
	out, err := r.sekali(ctx, r.Cluster, args...)
	if r.Note("%v: %v\n%s", command(args), err, out); err != nil {
		return fmt.Errorf("%v: %w: %s", command(args), err, out)
	}
	return nil
}

// statuses are the commands that the operator runs unasked.
var statuses = []command{{"cluster", "status", "--all"}, {"tier", "status"}}

// look returns what the operator sees: the statuses, the new lines of the logs, and the actions of firing alerts. A
// node that does not respond shows nothing.
func (r *round) look(ctx context.Context, c *localcluster.Cluster) (seen string) {
	for _, status := range statuses {
		out, _ := r.sekali(ctx, c, append(slices.Clone(status), "--timeout", "3s")...)
		seen += out
	}
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log)
		end := bytes.LastIndexByte(log, '\n') + 1
		seen, r.logsRead[n.Log] = seen+string(log[min(r.logsRead[n.Log], end):end]), end
		metrics, _ := scrape(ctx, r.admins[n])
		seen += firing(r.alerts, metrics)
	}
	return seen
}

// heed looks once, and runs every command that is advised.
func (r *round) heed(ctx context.Context, c *localcluster.Cluster, how resolve) error {
	var advised []command
	for line := range strings.Lines(r.look(ctx, c)) {
		for _, cmd := range commandsIn(line) {
			if key := fmt.Sprint(c.Addrs(), how, cmd); !isStatus(cmd) && time.Since(r.heeded[key]) > repeatAfter {
				r.Note("advised: %s", strings.TrimSpace(line))
				advised, r.heeded[key] = append(advised, cmd), time.Now()
			}
		}
	}
	return r.obey(ctx, c, advised, how)
}

// isStatus reports whether a command only shows what the operator knows already.
func isStatus(c command) bool {
	return slices.Contains(c, "--help") ||
		slices.ContainsFunc(statuses, func(status command) bool { return c.is(status[:2]...) })
}

// linger heeds the advice for a while.
func (r *round) linger(ctx context.Context) error { return r.lingerAt(ctx, nil, cautious) }

// lingerAt is linger at another cluster than the round's, unless that is nil.
func (r *round) lingerAt(ctx context.Context, other *localcluster.Cluster, how resolve) error {
	for range lingerFor / lookEvery {
		if err := errors.Join(campaign.Sleep(ctx, lookEvery), r.Tend(ctx)); err != nil {
			return err
		}
		if err := r.heed(ctx, cmp.Or(other, r.Cluster), how); err != nil {
			return err
		}
	}
	return nil
}

// followUntilSound heeds the advice until nothing is wrong. Only a return to an earlier state may cost anything.
func (r *round) followUntilSound(ctx context.Context) error {
	how := cautious
	if r.kind.goesBack && len(r.Cluster.Nodes) == 1 {
		how = reckless
	}
	var looked time.Time
	var failure error
	err := r.Await(ctx, func() error {
		err := r.sound(ctx)
		if err != nil && time.Since(looked) > lookEvery {
			if failure, looked = r.heed(ctx, r.Cluster, how), time.Now(); failure != nil {
				return nil
			}
		}
		return err
	})
	return errors.Join(failure, err)
}

// obey runs the commands against a cluster, and then those that they advise. A command may fail.
func (r *round) obey(ctx context.Context, c *localcluster.Cluster, commands []command, how resolve) error {
	o := &operator{round: r, how: how}
	if c != r.Cluster {
		o.other = c
	}
	return o.runAll(ctx, commands, nil)
}

// operator runs one set of advice.
type operator struct {
	*round
	other *localcluster.Cluster // nil: that of the round, which a restore may replace
	how   resolve
	ran   []string
}

func (o *operator) site() *localcluster.Cluster { return cmp.Or(o.other, o.Cluster) }

// runAll runs commands that the last of chain has advised.
func (o *operator) runAll(ctx context.Context, commands, chain []command) error {
	for _, advised := range commands {
		for _, c := range o.complete(ctx, advised) {
			if err := o.run(ctx, c, chain); err != nil {
				return err
			}
		}
	}
	return nil
}

var placeholder = regexp.MustCompile(`(^|=)[A-Z][A-Z_]*$`)

// complete fills in the placeholders that an operator can: every topic, or a new directory to restore into. A command
// with another one cannot be run.
func (o *operator) complete(ctx context.Context, c command) (all []command) {
	i := slices.IndexFunc(c, placeholder.MatchString)
	var values []string
	switch {
	case i < 0:
		return []command{c}
	case c[i] == "TOPIC":
		for _, n := range o.site().Nodes {
			if m, err := n.Metadata(ctx); err == nil && values == nil {
				for _, t := range m.Topics {
					values = append(values, *t.Topic)
				}
			}
		}
	case c.is("restore") && strings.HasSuffix(c[i], "DIR"):
		values = []string{o.newPath("restored")}
	}
	for _, value := range values {
		all = append(all, o.complete(ctx, slices.Concat(c[:i], command{value}, c[i+1:]))...)
	}
	return all
}

var absolutePath = regexp.MustCompile(`(?:^|=|file://)(/.*)`)

// leaves reports whether a command names a path outside dir.
func leaves(c command, dir string) bool {
	return slices.ContainsFunc(c, func(arg string) bool {
		m := absolutePath.FindStringSubmatch(arg)
		return strings.Contains(arg, "../") || m != nil && !strings.HasPrefix(filepath.Clean(m[1])+"/", dir+"/")
	})
}

func (o *operator) run(ctx context.Context, c command, chain []command) error {
	switch {
	case leaves(c, o.Dir):
		return fmt.Errorf("%w: %v names a path outside the round", campaign.ErrAdvice, c)
	case strings.Contains(c.String(), "…"):
		return fmt.Errorf("%w: %v is cut off", campaign.ErrAdvice, c)
	case len(chain) == chainMax || isStatus(c) || slices.Contains(o.ran, c.String()):
		return nil
	case c.is("serve"): // any other advice to serve is about a node that the round starts itself
		if o.other != nil || len(chain) == 0 || !chain[len(chain)-1].is("restore") {
			return nil
		}
		o.Note("%v", c)
		return o.replace(ctx, c)
	}
	o.ran = append(o.ran, c.String())
	out, err := o.sekali(ctx, o.site(), c...)
	o.Note("%v: %v\n%s", c, err, out)
	if name := nameOf(c); err == nil && !slices.Contains(o.Followed, name) {
		o.Followed = append(o.Followed, name)
	}
	if err := campaign.Crashed(c.String(), []byte(out)); err != nil {
		return err
	}
	next, excused := answer(c, out, o.how, o.accepts)
	o.Load.Excuse(excused...)
	return o.runAll(ctx, next, append(chain, c))
}

// answer returns what the operator runs after reading the output of c, and what it thereby agrees to lose. Given the
// choice between a loss and another command, it takes the loss only if it accepts.
func answer(c command, out string, how resolve, accepts bool) (next []command, excused []workload.Range) {
	var others, confirming []command
	for _, advised := range commandsIn(out) {
		if advised.confirms() {
			confirming = append(confirming, advised)
		} else if !isStatus(advised) {
			others = append(others, advised)
		}
	}
	flags := slices.DeleteFunc(confirmFlag.FindAllString(out, -1), func(f string) bool { return slices.Contains(c, f) })
	if slices.Contains(flags, executeFlag) {
		flags = []string{executeFlag}
	}
	if confirming == nil && len(flags) > 0 {
		confirming = []command{append(slices.Clone(c), flags[0])}
	}
	named := rangesIn(out)
	costly := len(named) > 0 || strings.Contains(fmt.Sprint(confirming), "accept")
	switch {
	case confirming == nil, how == asPrinted, costly && how == cautious:
		return others, nil
	case slices.ContainsFunc(others, func(c command) bool { return c.is("serve") }): // the next step, no alternative
		return append(others, confirming...), named
	case costly && others != nil && !accepts:
		return others, nil
	}
	return confirming, named
}

// nameOf is a command without its arguments, for the table.
func nameOf(c command) string {
	name := c[:1]
	if len(c) > 1 && !strings.Contains(c[1], "/") {
		name = c[:2]
	}
	return strings.Join(slices.Concat(name, confirmFlag.FindAllString(c.String(), -1)), " ")
}

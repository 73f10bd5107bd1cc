package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"sekali/internal/access/safeguard"
	"sekali/internal/backup"
	"sekali/internal/base/shell"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/cluster/origin"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/vfs"
	"sekali/meta"
)

// restoreCmd makes a data directory of a backup.
type restoreCmd struct {
	Backup string `arg:"" name:"backup" help:"What sekali backup has written, or the URL of a tier's bucket."`
	Dir    string `arg:"" name:"dir" help:"The new data directory: missing or empty."`

	Name       string      `name:"backup" placeholder:"NAME" help:"${restore_name}"`
	AcceptLoss bool        `name:"accept-data-loss" help:"${restore_loss}"`
	Bucket     bucketFlags `embed:""`
}

// Run verifies the backup and writes the directory.
func (c *restoreCmd) Run(s streams) error {
	if err := bucket.RequireLocal(c.Dir); err != nil {
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	bar := newMeter(s.err, "restoring")
	o := tierbackup.Options{FS: vfs.OS(), Dir: c.Dir, Now: clock.Real().Wall(), AcceptLoss: c.AcceptLoss,
		Chosen: c.Name != "", Begin: bar.begin, Count: bar.add}
	if err := c.locate(ctx, &o); err != nil {
		return err
	}

	done, err := tierbackup.Restore(ctx, o)
	bar.end()
	if errors.Is(err, tierbackup.ErrForked) {
		return c.offerList(err, c.Backup)
	}
	if errors.Is(err, tierbackup.ErrObjectsMissing) {
		return c.offerList(err, cmp.Or(done.URL, c.Backup))
	}
	if errors.Is(err, backup.ErrTarget) {
		return fmt.Errorf("%w\nRestore into a new directory. Keep this one if a node has used it", err)
	}
	if err != nil {
		return c.offerOlder(ctx, o, err)
	}

	printWarnings(s.err, done.Doubts)
	for _, lost := range done.Lost {
		fmt.Fprintln(s.err, "lost:", lost)
	}
	if err := c.printStart(s, done); err != nil {
		return err
	}
	printLater(s, done)
	return nil
}

// printStart says how to serve the new directory. One whose node kept strangers out does not start by a bare command.
func (c *restoreCmd) printStart(s streams, done tierbackup.Result) error {
	had, nodes, err := readRestored(c.Dir)
	if err != nil {
		return fmt.Errorf("%s is restored, but its metadata cannot be read: %w", printable(c.Dir), err)
	}

	if len(nodes) > 1 {
		fmt.Fprintf(s.out, "This data comes from a cluster of %d nodes. %s.\nThe command below gives a single node. "+
			"While the cluster runs, use an address that its clients do not know.\n", len(nodes), origin.Advice)
	}

	serve := "sekali serve --data " + shell.Word(c.Dir)
	if done.Tiered {
		serve += c.tierFlags(done.URL)
	}

	fmt.Fprintf(s.out, "%s holds what the daemon had at %s", c.Dir, done.Taken)
	if len(had) == 0 {
		fmt.Fprintf(s.out, "; start it by: %s\n", serve)
	} else {
		fmt.Fprintf(s.out, ". Its node had logins or ACLs, and a backup lacks the settings that enforce them.\n"+
			"To try it without them, open to everybody who reaches it, start it by: %s --set %s=true\n"+
			"To keep logins and ACLs, replace that last --set with --config and a file that has the node's "+
			"listeners and security settings, but no sekali.cluster setting.\n", serve, settings.RestoredOpenSetting)
		fmt.Fprintln(s.out, `That gives a single node. For a cluster, see "Restoring a whole cluster" in docs/recovery.md.`)
	}

	if done.Tiered {
		fmt.Fprintln(s.out, "It needs the daemon's sekali.tier.url and other sekali.tier settings, if it had any.")
		fmt.Fprintln(s.out, claimAdvice)
	}
	return nil
}

func readRestored(dir string) (safeguards safeguard.Set, nodes origin.Nodes, err error) {
	state, rev, err := meta.Read(dir, vfs.OS())
	if err != nil {
		return nil, nil, err
	}
	safeguards, err = safeguard.Had(state, rev)
	return safeguards, origin.Read(state), err
}

// printLater says what the bucket has beyond the backup.
func printLater(s streams, done tierbackup.Result) {
	if done.LaterErr != nil {
		printWarnings(s.err, []string{"what a claim would give up is not known: " + done.LaterErr.Error()})
	}
	if len(done.Later) > 0 {
		fmt.Fprint(s.out, printableLines(tierstatus.ClaimPlan{Losses: done.Later}.Goes()))
	}
	if done.Newer != "" {
		fmt.Fprintf(s.out, "The tier's backup %s is newer, so a claim is refused unless it accepts the loss.\n", done.Newer)
	}
}

// offerOlder adds to the error for a damaged backup the command that restores the one before it.
func (c *restoreCmd) offerOlder(ctx context.Context, o tierbackup.Options, err error) error {
	if !tierbackup.IsDamage(err) {
		return err
	}
	older := tierbackup.Before(ctx, o.From)
	if older == "" {
		return err
	}

	first := "To restore the backup before it"
	if backup.Vacant(o.FS, c.Dir) != nil {
		first += ", empty " + printable(c.Dir)
	}
	return fmt.Errorf("%w. %s; run: sekali restore %s %s --backup %s%s", err, first, shell.Word(c.Backup),
		shell.Word(c.Dir), older, c.Bucket.words(""))
}

// tierFlags returns the flags by which serve reaches the bucket as this command did. url is the bucket's, if known.
func (c *restoreCmd) tierFlags(url string) string {
	return c.Bucket.words(url, "remote.log.storage.system.enable=true")
}

// words returns the flags again, with more settings and, unless it is empty, another URL. Those that do not concern the
// tier are left out, since they may hold passwords.
func (f bucketFlags) words(url string, sets ...string) (flags string) {
	const setURL = "sekali.tier.url="
	if f.Config != "" {
		flags = " --config " + shell.Word(f.Config)
	}
	for _, set := range f.Set {
		replaced := url != "" && strings.HasPrefix(set, setURL)
		if strings.HasPrefix(set, "sekali.tier.") && !replaced {
			sets = append(sets, set)
		}
	}
	if url != "" {
		sets = append(sets, setURL+url)
	}

	for _, set := range sets {
		flags += " --set " + shell.Word(set)
	}
	return flags
}

// locate finds the backup, and the bucket of its tiered topics.
func (c *restoreCmd) locate(ctx context.Context, o *tierbackup.Options) error {
	from, err := c.Bucket.findExisting(cmp.Or(c.Backup, "."))
	if err != nil {
		return err
	}

	o.VerifyFirst = !bucket.IsURL(c.Backup)
	o.OpenTier = func() (blob.Store, error) { return c.Bucket.open("") }
	o.From, err = tierbackup.Find(ctx, from, c.Name)
	if errors.Is(err, tierbackup.ErrAmbiguous) {
		return c.offerList(err, c.Backup)
	}
	return err
}

// offerList adds to an error that leaves the choice of a backup to the user.
func (c *restoreCmd) offerList(err error, place string) error {
	return fmt.Errorf("%w. To compare them; run: sekali tier backups %s%s", err, shell.Word(place), c.Bucket.words(""))
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"sekali/internal/cluster/status"
	"sekali/internal/tier/tierstatus"
)

// claimTimeout allows for a claim after a restore, which uploads a manifest for each partition.
const claimTimeout = 10 * time.Minute

type tierCmd struct {
	Status tierStatusCmd `cmd:"" help:"${tier_status}"`
	Claim  tierClaimCmd  `cmd:"" help:"Take ownership of the bucket from its previous owner, as after a restore."`

	Backups tierBackupsCmd `cmd:"" help:"List the backups in a bucket; needs no running broker."`
}

type tierStatusCmd struct {
	clientFlags
	Wait time.Duration `name:"wait" placeholder:"DURATION" help:"${tier_wait}"`
	JSON bool          `name:"json" help:"JSON with every partition, instead of tables."`
}

// surveyTier asks every node, and again until tiering has settled or wait is over.
func surveyTier(flags clientFlags, wait time.Duration) (s *tierstatus.Status, first *status.Report, err error) {
	survey := clusterStatusCmd{clientFlags: flags, Wait: wait, extra: status.WithTier}
	err = survey.poll(func(reports []*status.Report, failures map[int32]error) bool {
		s, first = status.MergeTier(reports, failures), reports[0]
		return s.Settled() || !s.Enabled
	})
	return s, first, err
}

// Run prints the state of tiering.
func (c *tierStatusCmd) Run(io streams) error {
	s, _, err := surveyTier(c.clientFlags, c.Wait)
	if err != nil {
		return statusExit(io, err, false)
	}
	if c.Wait > 0 && s.DueBytes > 0 {
		s.Problems = append(s.Problems, fmt.Sprintf("%s still due after %v", bytesCell(s.DueBytes), c.Wait))
	}

	if c.JSON {
		err = printJSON(io.out, s)
	} else {
		err = printTier(io.out, s)
	}
	return statusExit(io, err, len(s.Problems) == 0)
}

func printTier(w io.Writer, s *tierstatus.Status) error {
	defer printProblems(w, s.Problems, s.Warnings)
	if !s.Enabled {
		fmt.Fprintln(w, "bucket       none")
		return nil
	}

	backup := "none known"
	if b := s.Backup; b.Name != "" {
		backup = cell(b.Name) + ", " + humanize.Time(time.UnixMilli(b.TimeMs))
	}
	fmt.Fprintf(w, "bucket       %s\nclaim        %s\nlast backup  %s\nbytes        %s local, %s remote, %s due\n\n",
		printable(s.URL), cell(string(s.Claim)), backup, bytesCell(s.LocalBytes), bytesCell(s.RemoteBytes),
		bytesCell(s.DueBytes))
	if len(s.Topics) == 0 {
		fmt.Fprintln(w, "To tier a topic: sekali topic alter TOPIC --set remote.storage.enable=true")
		return nil
	}

	var rows [][]string
	for _, t := range s.Topics {
		rows = append(rows, []string{
			cell(t.Name), fmt.Sprint(t.Partitions), bytesCell(t.LocalBytes), bytesCell(t.RemoteBytes), bytesCell(t.DueBytes),
		})
	}
	return printTable(w, []string{"TOPIC", "PARTITIONS", "LOCAL", "REMOTE", "DUE"}, rows)
}

// claimAdvice is for a directory that has given its claim up. It leads to the plan, since the original may still run.
const claimAdvice = "The node only reads the bucket until it claims it. A drill needs no claim. " +
	"If the original is gone for good, run: sekali tier claim"

type tierClaimCmd struct {
	clientFlags
	Execute    bool `name:"execute" help:"Take ownership of the bucket. Without it nothing changes."`
	AcceptLoss bool `name:"accept-data-loss" help:"${claim_loss}"`
}

// Run asks the controller for the plan, or sends it the claim. It may be repeated.
func (c *tierClaimCmd) Run(io streams) error {
	s, view, err := surveyTier(c.clientFlags, 0)
	if err != nil {
		return err
	}
	if !s.Enabled {
		return errors.New(s.Problems[0])
	}

	if !c.Execute {
		out, err := c.send(view, status.PlanClaim)
		fmt.Fprintf(io.out, "node    %s\n", cell(controllerAddress(view))) // a drill and its original share the bucket
		fmt.Fprintf(io.out, "bucket  %s\nclaim   %s\n\n%s\n", printable(s.URL), cell(string(s.Claim)),
			claimPlanText(out.Claim, err))
		return nil
	}

	if !c.AcceptLoss && s.Claim == tierstatus.Missing {
		fmt.Fprintln(io.err, "sekali: the claim may wait a minute for another owner. Ctrl-C does not take it back")
	}
	out, err := c.send(view, status.ClaimTier)
	if err != nil {
		return err
	}
	if out.Claim != nil && len(out.Claim.Losses) > 0 {
		fmt.Fprint(io.out, printableLines(out.Claim.Goes()))
	}
	fmt.Fprintln(io.out, "claimed", printable(s.URL))
	return nil
}

// controllerAddress is empty if there is no controller to reach.
func controllerAddress(view *status.Report) string {
	at := slices.IndexFunc(view.Members, func(m status.Member) bool { return m.ID == view.Controller })
	if at < 0 {
		return ""
	}
	return view.Members[at].Address
}

func (c *tierClaimCmd) send(view *status.Report, action status.Action) (status.Outcome, error) {
	addr := controllerAddress(view)
	if addr == "" {
		return status.Outcome{}, errors.New("the cluster has no controller to ask; see sekali cluster status")
	}

	ctx, stop := interruptible()
	defer stop()
	change := status.Change{Action: action, AcceptLoss: c.AcceptLoss}
	out, err := sendChange(ctx, c.clientFlags, addr, change)
	if why := cmp.Or(out.Rejected, out.Stalled); err == nil && why != "" {
		err = errors.New(printableLines(why))
	}
	return out, err
}

// claimPlanText also serves where there is no plan, as from an older node or without the right to alter the cluster.
func claimPlanText(plan *tierstatus.ClaimPlan, err error) string {
	const effect = "Nothing was changed. With --execute this cluster owns the prefix, and any other that uses it stops " +
		"uploading, and loses from the bucket whatever this one deletes from then on. Claim only if that one is gone " +
		"for good: a drill or a test copy needs no claim. The claim may first wait a minute for an owner that " +
		"still runs."
	switch {
	case plan == nil:
		return fmt.Sprintf("There is no plan: %v\nAfter a claim and sekali.tier.delete.delay.ms, every segment in the "+
			"bucket that this cluster does not know is deleted.\n%s", err, effect)
	case plan.Refusal != "":
		return "Nothing was changed, and with --execute " + printableLines(plan.Refused())
	}
	return printableLines(plan.Goes()) + effect
}

// printableLines is printable for a text whose line breaks are to stay.
func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return strings.Join(lines, "\n")
}

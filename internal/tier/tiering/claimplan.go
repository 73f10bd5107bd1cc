package tiering

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/tier"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
)

// compareMax bounds the time for which a plan downloads records to compare them.
const compareMax = 3 * time.Minute

// unproven is the refusal for tier.Standing.Unproven.
const unproven = "release 0.3.0 has used the bucket, and nothing can show whether this is the directory that it ran " +
	"on or a copy. If it is that directory, upgraded, a claim costs no other one anything. If it is a copy, the " +
	"original loses every record in the bucket that this one lacks, or deletes from now on by a trim, by retention or " +
	"with its topic"

// replaceOwner is the advice beside an owner that runs. To stop that and claim again would give up its later records.
const replaceOwner = "To replace the owner without a loss, stop its clients, and back it up with 'sekali backup DIR " +
	"--to-tier'. Then stop the owner, and restore that backup into a new directory."

// PlanClaim says what Claim would give up. It changes nothing, except that with ask it knocks where nothing else speaks
// against the claim, and waits for a living owner.
//
// A restore of the newest backup is the operator's order to give up what came after it, unless the owner still runs:
// then it may be a drill, and the bucket has the only copy of records that the owner serves.
//
// Any other claimant may be a mistake, and needs consent to lose anything. One whose claim a copy has renewed or
// contests needs it even if the bucket shows no loss, since the disks of that copy may have newer records. So does one
// that follows 0.3.0.
func (s *Service) PlanClaim(ctx context.Context, ask bool) (plan tierstatus.ClaimPlan, _ error) {
	standing, err := s.core.Standing(ctx)
	if err != nil {
		return plan, err
	}
	if standing.Owner && standing.Fork.Generation == 0 {
		return tierstatus.ClaimPlan{Owned: true}, nil
	}

	survey, err := tierbackup.NewSurvey(ctx, s.bucket, standing.Fork)
	if err != nil {
		return plan, err
	}

	claimant := tierbackup.Claimant{State: standing.State,
		Log: func(id tierformat.ID) tierbackup.Log { return s.claimantsLog(id, standing) }}
	if began := s.c.Clock.Mono(); standing.Superseded {
		claimant.Compare = func() bool { return s.c.Clock.Mono()-began < compareMax }
	}
	losses, behind, err := survey.Losses(ctx, claimant)
	if err != nil {
		return plan, err
	}

	plan.Losses = losses
	ousted := standing.Superseded && survey.Takeover > tier.LastTakeover(standing.State)
	switch {
	case standing.Fork.Protest != "":
		plan.Refusal = "another directory has gone on from the same snapshot of this cluster, and may be the original"
	case standing.Superseded && !ousted:
		plan.Refusal = "another copy of this cluster has used the bucket since, so this may be an old snapshot"
	case ousted && (behind || len(losses) > 0):
		plan.Refusal = "another copy of this cluster has taken the bucket over and stored records"
	case standing.Unproven && !standing.Restored:
		plan.Refusal = unproven
	case behind:
		plan.Refusal = "this metadata is older than the backup " + survey.Backup
	case len(losses) > 0 && !standing.Restored:
		plan.Refusal = "the bucket has records that this cluster lacks"
	case ask:
		runs, err := s.core.OwnerRuns(ctx, func() error { return s.pause(ctx) })
		if runs {
			plan.Refusal, plan.Advice = "the bucket's owner still runs", replaceOwner
		}
		return plan, err
	}

	if plan.Refusal != "" && survey.Backup != "" && !standing.Owner {
		plan.Advice = fmt.Sprintf("'sekali restore' makes a directory of the newest backup with --backup %s. To list the "+
			"backups; run: sekali tier backups %s", survey.Backup, s.wayToBucket())
	}
	return plan, nil
}

// claimantsLog describes this node's replica. Without one the cluster is taken to have what its key says and no more,
// unless its claim is the latest, which each upload renews.
func (s *Service) claimantsLog(id tierformat.ID, standing tier.Standing) tierbackup.Log {
	l := s.localLog(id)
	switch {
	case l == nil && (standing.Superseded || standing.Disowned):
		return tierbackup.Log{}
	case l == nil:
		return tierbackup.Log{Start: math.MaxInt64}
	}

	at := l.Offsets()
	return tierbackup.Log{Start: at.Start, End: at.End, EpochAt: l.EpochAt,
		PrintAt: func(offset int64) (tierbackup.Print, error) {
			var read plog.Fetch
			defer read.Release()
			if err := l.Read(plog.ReadIn{From: offset, AtLeast1: true, Copy: true}, &read); err != nil || read.Size == 0 {
				return tierbackup.Print{}, err
			}
			return tierbackup.PrintOf(read.Parts[0]), nil
		}}
}

// wayToBucket returns the arguments by which a command reaches this node's bucket.
func (s *Service) wayToBucket() string {
	quoted := func(word string) string {
		if strings.ContainsAny(word, " !\"#$&'()*;<>?[\\]`{|}~") {
			return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		return word
	}

	c := s.Settings().Config
	words := quoted(s.bucket.String())
	for _, set := range [][2]string{
		{"endpoint", c.Endpoint}, {"region", c.Region}, {"ca.file", c.CAFile}, {"credentials.file", c.CredentialsFile},
		{"web.identity.token.file", c.TokenFile}, {"web.identity.role.arn", c.RoleARN},
		{"web.identity.endpoint", c.STSEndpoint},
	} {
		if set[1] != "" && strings.HasPrefix(c.URL, "s3:") {
			words += " --set " + quoted("sekali.tier."+set[0]+"="+set[1])
		}
	}
	return words
}

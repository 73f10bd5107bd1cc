package tiering

import (
	"context"
	"fmt"
	"math"
	"strings"

	"sekali/internal/tier"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
)

// PlanClaim says what Claim would give up. It changes nothing.
//
// A restore of the newest backup is the operator's order to give up what came after it. Any other claimant may be a
// mistake, and needs consent to lose anything. One whose claim a copy has renewed needs it even if the bucket shows no
// loss, since the disks of that copy have the newer records.
func (s *Service) PlanClaim(ctx context.Context) (plan tierstatus.ClaimPlan, _ error) {
	standing, err := s.core.Standing(ctx)
	if err != nil || standing.Owner {
		return plan, err
	}
	survey, err := tierbackup.NewSurvey(ctx, s.bucket)
	if err != nil {
		return plan, err
	}
	ousted := standing.Superseded && survey.Takeover > tier.LastTakeover(standing.State)
	rolledBack := standing.Superseded && !ousted
	losses, behind, err := survey.Losses(ctx, tierbackup.Claimant{State: standing.State,
		Log: func(id tierformat.ID) tierbackup.Log { return s.claimantsLog(id, standing, rolledBack) }})
	if err != nil {
		return plan, err
	}
	switch plan.Losses = losses; {
	case rolledBack:
		plan.Refusal = "another copy of this cluster has used the bucket since, so this may be an old snapshot"
	case ousted && (behind || len(losses) > 0):
		plan.Refusal = "a restored copy of this cluster has taken the bucket over and stored records"
	case behind:
		plan.Refusal = "this metadata is older than the backup " + survey.Backup
	case len(losses) > 0 && !standing.Restored:
		plan.Refusal = "the bucket has records that this cluster lacks"
	default:
		return plan, nil
	}
	if survey.Backup != "" {
		plan.Advice = fmt.Sprintf("'sekali restore' makes a directory of the newest backup, %s. To list the backups; run: "+
			"sekali tier backups %s", survey.Backup, s.wayToBucket())
	}
	return plan, nil
}

// claimantsLog describes this node's replica. Without one the cluster is taken to have what its key says and no more,
// unless its claim is the latest, which each upload renews.
func (s *Service) claimantsLog(id tierformat.ID, standing tier.Standing, rolledBack bool) tierbackup.Log {
	l := s.localLog(id)
	switch {
	case l == nil && (standing.Superseded || standing.Disowned):
		return tierbackup.Log{}
	case l == nil:
		return tierbackup.Log{Start: math.MaxInt64}
	}
	at := l.Offsets()
	return tierbackup.Log{Start: at.Start, End: at.End, EpochAt: func(offset int64) int32 {
		// Two starts of the same directory both begin the next epoch, with different records.
		if epoch := l.EpochAt(offset); !rolledBack || epoch != l.Epoch() {
			return epoch
		}
		return -1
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
	c, words := s.Settings().Config, quoted(s.bucket.String())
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

package tier

import (
	"context"
	"errors"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Policy is the settings of a topic.
type Policy struct {
	plog.Config
	CopyDisabled, DeleteOnDisable bool
	LagMs, LagBytes               int64 // negative: the local retention
}

func (p *Policy) paused() bool { return !p.Tier.On || p.CopyDisabled }

// Partition is a log that this node leads.
type Partition struct {
	Log *plog.Log
	// Lead fails unless, in that state, the topic exists, this node leads under Log.Epoch, and the log already runs
	// with the topic's settings. The conditions hold as long as all that is so.
	Lead func(*meta.State) (Policy, []meta.Cond, error)
}

// view is a partition at one moment.
type view struct {
	id     tierformat.ID
	log    *plog.Log
	epoch  int32
	now    int64
	local  plog.Survey
	state  *meta.State
	policy Policy
	conds  []meta.Cond
	claim  claim
	key    tierformat.Key
	exists bool          // the key
	lost   plog.TierMark // what the disk knows of a tier that the key has forgotten, or zero

	// What retention by time has last asked of the log's hold, and the offset below which it has relied on the answer.
	asked     []int64
	permitted int64
}

// look uses the given state, or else reads the current one. It does that after the survey, so that a local start above
// the tier end is a true gap.
func (t *Tier) look(ctx context.Context, state *meta.State, p Partition) (v *view, err error) {
	v = &view{log: p.Log, epoch: p.Log.Epoch(), now: t.c.Now(), state: state}
	v.id.Topic, v.id.Partition = plog.Tiered(p.Log).Partition()
	v.local = plog.Tiered(p.Log).Survey(v.now)
	if err := p.Log.Err(); err != nil {
		return nil, err
	}

	if state == nil {
		v.state, _, err = t.c.Meta.Snapshot(ctx)
		if err != nil {
			return nil, err
		}
	}
	v.policy, v.conds, err = p.Lead(v.state)
	if err != nil {
		return nil, err
	}
	if p.Log.Epoch() != v.epoch {
		return nil, plog.ErrNotLeader
	}

	v.claim = readClaim(v.state)
	v.key, v.exists, err = keyOf(v.state, v.id)
	if m := plog.Tiered(p.Log).Mark(); !v.key.Holds() && v.key.Seq < m.LostSeq {
		v.lost = m
	}
	return v, err
}

// change swaps the key for what next makes of the current view (B4).
func (t *Tier) change(ctx context.Context, p Partition, next func(*view) (tierformat.Key, error)) error {
	return retry(func() error {
		v, err := t.look(ctx, nil, p)
		if err != nil {
			return err
		}
		k, err := next(v)
		if err != nil || k == v.key {
			return err
		}
		return t.swap(ctx, v.state, meta.Op{Key: v.id.Key(), Value: k.Encode()}, v.conds...)
	})
}

// gap reports whether some offsets below the local start are neither in the key nor known to be deleted.
func (v *view) gap() bool {
	noManifest := v.key.Holds() && v.key.Manifest == ""
	return v.local.Start > v.key.End || noManifest
}

// settled reports whether the key fits the log, the settings and the claim.
func (v *view) settled() bool {
	if v.lost.Known {
		return false
	}
	if !v.policy.Tier.On {
		emptied := v.key.Paused && !v.key.Holds()
		return !v.exists || emptied
	}
	return v.exists && !v.gap() && v.key.Paused == v.policy.paused() && v.key.Seq >= v.claim.floor()
}

var errOffUnasked = errors.New("the topic is not tiered but has records in the bucket: keep them with " +
	"remote.storage.enable=true, or delete them with remote.log.delete.on.disable=true")

// settle returns a key that is settled. Its new sequence number hands the unfinished uploads to the sweep.
func (t *Tier) settle(ctx context.Context, v *view) (k tierformat.Key, err error) {
	k = v.key
	switch {
	case v.settled():
		return k, nil
	case v.lost.Known:
		k, err = t.regain(ctx, v)
	case !v.policy.Tier.On && (v.policy.DeleteOnDisable || !k.Holds()):
		k = k.EmptyAt(max(k.Start, v.local.Start))
	case v.gap():
		k, err = t.closeGap(ctx, v)
	case !v.policy.Tier.On:
		err = errOffUnasked
	case !v.exists:
		k = k.EmptyAt(0)
	default:
		k.Seq++
	}

	k.Surplus = k.Holds() && (k.Surplus || v.gap() || v.key.Seq < v.claim.floor()) // it may be cut out of a manifest
	k.Seq = max(k.Seq, v.claim.floor(), v.lost.LostSeq)
	k.Paused = v.policy.paused()
	return k, err
}

// Maintain brings the key of a partition in line with its settings, and applies the total retention. The state may be a
// little old. If there is nothing to do by it, neither the metadata nor the bucket is asked.
func (t *Tier) Maintain(ctx context.Context, state *meta.State, p Partition) error {
	v, err := t.look(ctx, state, p)
	if err != nil {
		return err
	}

	if !v.settled() {
		err = t.change(ctx, p, func(v *view) (tierformat.Key, error) { return t.settle(ctx, v) })
	}
	if err != nil {
		return err
	}

	if v.settled() && !v.retentionDue() {
		return nil
	}
	return t.retain(ctx, p)
}

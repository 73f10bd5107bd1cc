package state

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/front"
)

// settings are those of a new state's topic. Compaction leaves the last segment alone, so small ones keep a load short.
var settings = map[string]string{"cleanup.policy": "compact", "segment.bytes": "33554432", "sekali.protected": "true"}

// Keeper is the state as one instance of a worker has it. It is not safe for concurrent use.
type Keeper struct {
	table        *Table
	group, input string

	loaded bool  // once
	known  int64 // the offset of the newest checkpoint that it has written or reported; -1 before the first

	draft draft // of the running transaction; the next one may reuse its memory
}

// checkName comes before any advice to replace a state: a misspelt name looks like a loss.
const checkName = "First check the names of the State and the group. If they are right"

// NewKeeper returns a Keeper that has read nothing.
func NewKeeper(c Config, group, input string) *Keeper {
	return &Keeper{table: newTable(c), group: group, input: input, known: -1}
}

// Load reads the state outside a transaction, and waits that long for a record if there is none. It reports whether
// another instance has committed since this one last did, or last loaded.
func (k *Keeper) Load(ctx context.Context, wait time.Duration) (othersWork bool, _ error) {
	t := k.table
	if !k.loaded {
		if err := k.open(ctx); err != nil {
			return false, err
		}
	}

	switch err := t.load(ctx, wait); {
	case errors.Is(err, front.ErrNotFound) && !k.loaded:
		return false, stillCreated()
	case errors.Is(err, front.ErrNotFound):
		return false, k.confirmMissing(ctx, "has been deleted. If it is lost")
	case err != nil:
		return false, err
	}

	othersWork = k.known >= 0 && t.pointAt > k.known && !t.accepted
	k.loaded, k.known = true, max(k.known, t.pointAt)
	return othersWork, k.checkOwner()
}

// open creates the topic if the group is new, and checks that it loses no record. It changes no topic that exists.
func (k *Keeper) open(ctx context.Context) error {
	t := k.table
	ctx, cancel := t.bounded(ctx)
	defer cancel()

	// The offsets come first: another instance that has committed by then has also created the topic.
	offsets, err := t.Caller.Committed(ctx, k.group, k.input)
	if err != nil {
		return err
	}
	isNew := !slices.ContainsFunc(offsets, func(at front.Position) bool { return at.Offset >= 0 })

	has, err := t.Caller.Settings(ctx, t.Topic)
	switch {
	case errors.Is(err, front.ErrNotFound) && isNew:
		err = t.Caller.CreateTopic(ctx, front.NewTopic{Name: t.Topic, Partitions: 1, Replicas: -1, Settings: settings})
		if errors.Is(err, front.ErrExists) { // by another instance of the worker, which gives it the same settings
			return nil
		}
	case errors.Is(err, front.ErrNotFound):
		return k.confirmMissing(ctx, fmt.Sprintf("does not exist, but group %q has offsets. %s", k.group, checkName))
	case err == nil && strings.Contains(has["cleanup.policy"], "delete"):
		return t.distrust("has cleanup.policy=%s, and so can lose records. %s", has["cleanup.policy"], needsTopic)
	}
	return err
}

// confirmMissing returns the error for a topic that was not found. That is temporary if a second look finds it.
func (k *Keeper) confirmMissing(ctx context.Context, what string) error {
	t := k.table
	ctx, cancel := t.bounded(ctx)
	defer cancel()

	switch _, err := t.Caller.Topic(ctx, t.Topic); {
	case err == nil:
		return stillCreated()
	case !errors.Is(err, front.ErrNotFound):
		return err
	}
	return t.distrust("%s, restore a backup, or create it with --partitions 1 --set cleanup.policy=compact and produce "+
		"its values. %s", what, t.howToAccept())
}

func stillCreated() error {
	return &front.Error{Kind: front.ErrUnavailable, Message: "the topic of the state is still being created"}
}

func (k *Keeper) checkOwner() error {
	if p := &k.table.point; p.Group != "" && (p.Group != k.group || p.Input != k.input) {
		return k.table.distrust("is the state of group %q for topic %q; give this worker another", p.Group, p.Input)
	}
	return nil
}

// Accepted reports whether the state waits for a transaction to replace an operator's checkpoint. Until then no change
// of the group's offsets is noticed.
func (k *Keeper) Accepted() bool { return k.table.accepted }

// Compare reports whether the state belongs to the group's offsets, which must have been read after the last Load.
// With false and no error, a transaction may have come between the two, and the caller must try again.
func (k *Keeper) Compare(ctx context.Context, settled map[int32]int64) (same bool, _ error) {
	t := k.table
	partitions := slices.Sorted(maps.Keys(settled))
	i := slices.IndexFunc(partitions, func(n int32) bool { return settled[n] != t.point.offset(n) })
	if i < 0 || t.accepted {
		return true, nil
	}

	// A transaction writes its checkpoint before it commits its offsets. So if the topic still ends where the table does,
	// no transaction with this state has set them.
	if ends, err := k.endsWithTable(ctx); !ends {
		return false, err
	}

	n := partitions[i]
	if t.point.Group == "" {
		return false, t.distrust("is empty, but group %q is at offset %d of partition %d of topic %q. %s, restore a "+
			"backup, or produce the values of the state. %s", k.group, settled[n], n, k.input, checkName, t.howToAccept())
	}
	return false, t.distrust("holds the state at offset %d of partition %d of topic %q, but group %q is at %d: its "+
		"offsets were changed, or the input was replaced. The state belongs to the offsets %v, in the order of the "+
		"partitions; set them with sekali group reset-offsets.%s %s",
		t.point.offset(n), n, k.input, k.group, settled[n], t.point.Offsets, k.howToUnset(settled), t.howToAccept())
}

// howToUnset is the advice for partitions in which the group has an offset and the state has none. No reset mends that.
func (k *Keeper) howToUnset(settled map[int32]int64) string {
	var unread []string
	for _, n := range slices.Sorted(maps.Keys(settled)) {
		if settled[n] >= 0 && k.table.point.offset(n) < 0 {
			unread = append(unread, fmt.Sprint(n))
		}
	}
	if unread == nil {
		return ""
	}

	partitions := shell.Flag("--topic", k.input+":"+strings.Join(unread, ","))
	return fmt.Sprintf(" Where the state has no offset, remove the group's with `%s`.",
		shell.Command("sekali group delete-offsets", k.group, partitions, "--execute"))
}

// endsWithTable reports whether the topic surely has no record that the table lacks.
func (k *Keeper) endsWithTable(ctx context.Context) (bool, error) {
	t := k.table
	end, err := t.findEnd(ctx)
	if err != nil || end != t.next || !t.verified || t.match() != nil {
		return false, err
	}

	// A leader that is cut off can name an old end, but it rejects an offset only after its followers have confirmed it.
	_, err = t.Caller.Read(ctx, front.Position{Topic: t.Topic, Offset: end + 1}, front.ReadOptions{Probe: true})
	if beyond, ok := errors.AsType[*front.Error](err); ok && errors.Is(err, front.ErrOutOfRange) {
		return beyond.End == end, nil
	}
	return false, err
}

// Begin returns the state for a transaction that has claimed these moves. The error is ErrMoved if the state needs a
// Load or a Compare first: a load may take longer than a transaction can.
func (k *Keeper) Begin(ctx context.Context, tx *front.Tx, moves []front.Move) (*Change, error) {
	t := k.table
	current, err := t.catchUp(ctx)
	if err != nil {
		return nil, err
	}
	if !current {
		return nil, &front.Error{Kind: front.ErrMoved, Message: "the state must be loaded again"}
	}
	if err := k.checkOwner(); err != nil {
		return nil, err
	}

	next := checkpoint{Version: checkpointVersion, Group: k.group, Input: k.input, Offsets: slices.Clone(t.point.Offsets)}
	if t.accepted {
		offsets, err := t.Caller.Committed(ctx, k.group, k.input)
		if err != nil {
			return nil, err
		}
		for _, at := range offsets {
			next.setOffset(at.Partition, at.Offset)
		}
	}

	for _, m := range moves {
		if next.offset(m.Partition) != m.From {
			return nil, &front.Error{Kind: front.ErrMoved, Message: "the state belongs to other offsets"}
		}
		next.setOffset(m.Partition, m.To)
	}

	k.draft.reset()
	return &Change{keeper: k, tx: tx, point: next, totals: t.totals, draft: &k.draft}, nil
}

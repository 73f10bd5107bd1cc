package queueadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

const (
	// waitingKeysMax is how many keys a Queue names, beside one for each stalled partition.
	waitingKeysMax = 20
	// keysWait bounds the reads of waiting keys, so that a partition without a leader holds up no description.
	keysWait = 2 * time.Second
)

// WaitingKey is a key of an ordered queue behind whose first unfinished record others wait.
type WaitingKey struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"` // of that record
	Key       Key    `json:"key"`    // nil if the record cannot be read
	Behind    int64  `json:"behind"` // the records that wait for it, as far as the queue has read
	State     string `json:"state"`  // of that record, as share.HolderState has it
	Stalls    bool   `json:"stalls"` // the look-ahead of its partition is used up, by this key more than by any other

	// These are of that record too. A coordinator of 0.5.0 tells none.
	Count  int    `json:"count,omitzero"`
	DueMs  int64  `json:"due_ms,omitzero"`
	Reason string `json:"reason,omitzero"`
}

// Key is the key of a record. In JSON it is null, a string, or {"base64": ...} if it is not UTF-8.
type Key []byte

type binaryKey struct {
	Base64 []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (k Key) MarshalJSON() ([]byte, error) {
	switch {
	case k == nil:
		return []byte("null"), nil
	case utf8.Valid(k):
		return json.Marshal(string(k))
	}
	return json.Marshal(binaryKey{k})
}

// UnmarshalJSON implements json.Unmarshaler.
func (k *Key) UnmarshalJSON(b []byte) error {
	var text *string
	if json.Unmarshal(b, &text) == nil {
		if text != nil {
			*k = Key(*text)
		}
		return nil
	}

	var binary binaryKey
	err := json.Unmarshal(b, &binary)
	*k = binary.Base64
	return err
}

// WithOrder returns a copy of some settings, with those of an ordered queue that are asked for.
func WithOrder(settings map[string]string, ordered, passLetters bool) (map[string]string, error) {
	all := map[string]string{}
	maps.Copy(all, settings)

	if passLetters && !ordered {
		return nil, invalid("only an ordered queue can let its keys pass their dead letters")
	}

	for name, asked := range map[string]bool{share.OrderedSetting: ordered, share.PassLettersSetting: passLetters} {
		_, named := all[name]
		if asked && named && !isTrue(all[name]) {
			return nil, invalid("the setting %s=%.100q contradicts the option that turns it on", name, all[name])
		}
		if asked {
			all[name] = "true"
		}
	}
	return all, nil
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// awaitOrder keeps a worker that starts right after Ensure from meeting a coordinator that has not heard of the order.
func awaitOrder(ctx context.Context, c front.Caller, queue string, settings map[string]string) error {
	if !isTrue(settings[share.OrderedSetting]) {
		return nil
	}

	// Workers go on while the metadata lacks its quorum, so one whose order is in force must be able to start then too.
	inForce, err := c.QueueSettingsInForce(ctx, queue)
	if err != nil {
		return err
	}
	agrees := func(name string) bool {
		value, given := settings[name]
		return !given || isTrue(value) == isTrue(inForce[name])
	}
	if agrees(share.OrderedSetting) && agrees(share.PassLettersSetting) {
		return nil
	}

	return c.AwaitQueueSettings(ctx, queue)
}

// Until is the time for which the key's first record waits, or empty.
func (k WaitingKey) Until() string {
	if k.DueMs == 0 {
		return ""
	}
	return TimeText(k.DueMs)
}

// addWaitingKeys adds the keys that wait in one partition, so far without their bytes.
func (q *Queue) addWaitingKeys(topic string, partition int32, o fronttag.Order, first []fronttag.RecordState) {
	for i, k := range o.Keys {
		key := WaitingKey{Topic: topic, Partition: partition, Offset: k.Offset, Behind: k.Behind,
			State: share.HolderState(k.State).String(), Stalls: o.Stalled && i == 0}
		if i < len(first) {
			key.Count, key.DueMs, key.Reason = int(first[i].Count), first[i].DueMs, first[i].Reason
		}
		q.WaitingKeys = append(q.WaitingKeys, key)
	}
}

// splitProblem describes a key that is in two partitions.
func splitProblem(ctx context.Context, c front.Caller, topic string, partition int32, s *fronttag.SplitKey) string {
	ctx, cancel := context.WithTimeout(ctx, keysWait)
	defer cancel()

	key := readKey(ctx, c, front.Position{Topic: topic, Partition: partition, Offset: s.Offset})
	return fmt.Sprintf("%s of offset %d in %s-%d is also at offset %d of partition %d, and has no order between them; %s",
		key.inWords(), s.Offset, topic, partition, s.OtherOffset, s.OtherPartition, share.PartitionerAdvice)
}

// readWaitingKeys keeps the keys that hold up most, reads them from the topic, and reports the stalled partitions.
func (q *Queue) readWaitingKeys(ctx context.Context, c front.Caller) {
	slices.SortStableFunc(q.WaitingKeys, func(a, b WaitingKey) int { return cmp.Compare(b.Behind, a.Behind) })

	ctx, cancel := context.WithTimeout(ctx, keysWait)
	defer cancel()

	all := q.WaitingKeys
	q.WaitingKeys = nil
	for i, k := range all {
		if i >= waitingKeysMax && !k.Stalls {
			continue
		}

		k.Key = readKey(ctx, c, front.Position{Topic: k.Topic, Partition: k.Partition, Offset: k.Offset})
		q.WaitingKeys = append(q.WaitingKeys, k)
		if k.Stalls {
			q.Problems = append(q.Problems, k.stall())
		}
	}
}

// readKey returns nil if the record is gone, or the caller may not read it.
func readKey(ctx context.Context, c front.Caller, at front.Position) Key {
	page, err := c.Read(ctx, at, front.ReadOptions{MaxRecords: 1, MaxBytes: 4 << 10})
	if err != nil || len(page.Records) == 0 || page.Records[0].At.Offset != at.Offset {
		return nil
	}
	return slices.Clone(page.Records[0].Key)
}

func (k Key) inWords() string {
	if k == nil {
		return "the key"
	}
	return fmt.Sprintf("the key %.100q", string(k))
}

func (k WaitingKey) stall() string {
	return fmt.Sprintf("%s-%d delivers no later records because its look-ahead is used up; %d wait for %s of "+
		"offset %d (%s)", k.Topic, k.Partition, k.Behind, k.Key.inWords(), k.Offset, k.State)
}

package spare

import (
	"bytes"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/meta"
)

// strayPrefix differs from keyPrefix, since a copy under that makes its group exist.
const strayPrefix = "receipts/"

// strayKey is one of 65,536 keys, which bounds what deleted groups leave behind. Pairs that share a key share their
// strays, which costs them deliveries and nothing else.
func strayKey(group, topic string) string { return strayPrefix + digest(topic + "/" + group)[:4] }

// Strays returns what deletions have left of a group's stray receipts in a topic. It does not block.
func (r *Records) Strays(group, topic string) share.Forgotten {
	if r.trusts() {
		return share.Forgotten{}
	}
	return decodeStrays(r.item(strayKey(group, topic)).Value)
}

// errDeposed means that the next coordinator may serve the group before it has read the strays.
var errDeposed = errors.New("this node has stopped being the group's coordinator")

// KeepStrays adds to them durably. It succeeds only if every later coordinator knows them from its first request on.
// Nodes apply the metadata in order, so it is enough that no other was elected before the write.
func (r *Records) KeepStrays(group, topic string, more share.Forgotten) error {
	err := r.addStrays(group, topic, more)
	if err == nil && !r.Coordinates(group) {
		return errDeposed
	}
	return err
}

// addStrays returns when this node's metadata shows them.
func (r *Records) addStrays(group, topic string, more share.Forgotten) error {
	ctx, cancel := clock.WithTimeout(context.Background(), r.clk, putWait)
	defer cancel()

	key := strayKey(group, topic)
	for was := r.item(key); ; {
		value := encodeStrays(decodeStrays(was.Value).With(more))
		if bytes.Equal(value, was.Value) {
			return r.renew()
		}

		out, err := r.meta.Txn(ctx, []meta.Cond{{Key: key, Rev: was.Rev}}, []meta.Op{{Key: key, Value: value}})
		if err != nil {
			return err
		}
		if out.Applied {
			return r.renew()
		}

		// Another write came first, so the next round adds to its value.
		was = meta.Item{}
		if len(out.Now) > 0 {
			was = out.Now[0]
		}
	}
}

func (r *Records) item(key string) (it meta.Item) {
	if state := r.state(); state != nil {
		it, _ = state.Get(key)
	}
	return it
}

func encodeStrays(f share.Forgotten) []byte {
	return kbin.AppendInt16(kbin.AppendInt64(kbin.AppendInt64(f.ID[:], f.First), f.Last), f.Count)
}

func decodeStrays(value []byte) share.Forgotten {
	r := kbin.Reader{Src: value}
	return share.Forgotten{ID: r.Uuid(), Span: share.Span{First: r.Int64(), Last: r.Int64(), Count: r.Int16()}}
}

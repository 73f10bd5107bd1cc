package shareroute

import (
	"encoding/binary"

	"sekali/internal/share"
)

// codec runs a list of fields in either direction. Numbers are varints; strings and lists begin with their length.
// Bytes after the last field are ignored, so a later release may add fields at the end of a message.
type codec struct {
	decoding, bad bool
	b             []byte // encoding: the output so far; decoding: the rest of the input
}

func encode[T any](v *T, fields func(*codec, *T)) []byte {
	c := codec{b: make([]byte, 0, 128)}
	fields(&c, v)
	return c.b
}

// decode returns a value that shares no memory with b.
func decode[T any](b []byte, fields func(*codec, *T)) (v T, ok bool) {
	c := codec{decoding: true, b: b}
	fields(&c, &v)
	return v, !c.bad
}

func numbers[T ~int8 | ~int16 | ~int32 | ~int64 | ~int](c *codec, all ...*T) {
	for _, v := range all {
		if !c.decoding {
			c.b = binary.AppendVarint(c.b, int64(*v))
		} else if n, size := binary.Varint(c.b); size > 0 && int64(T(n)) == n {
			*v, c.b = T(n), c.b[size:]
		} else {
			c.bad, c.b = true, nil
		}
	}
}

func (c *codec) flags(all ...*bool) {
	for _, v := range all {
		var n int8
		if *v {
			n = 1
		}

		numbers(c, &n)
		if c.decoding {
			*v = n != 0
		}
	}
}

// added reports whether a message goes on with fields that an older release does not send. A flag stands before them.
func (c *codec) added() bool {
	more := !c.decoding || len(c.b) > 0
	if more {
		c.flags(&more)
	}
	return more
}

// length codes the length of something whose elements take at least a byte each.
func (c *codec) length(n int) int {
	numbers(c, &n)
	if c.decoding && (n < 0 || n > len(c.b)) {
		c.bad, c.b = true, nil
		return 0
	}
	return n
}

func (c *codec) text(v *string) {
	if n := c.length(len(*v)); c.decoding {
		*v, c.b = string(c.b[:n]), c.b[n:]
	} else {
		c.b = append(c.b, *v...)
	}
}

func list[T any](c *codec, v *[]T, fields func(*codec, *T)) {
	for i, n := 0, c.length(len(*v)); i < n && !c.bad; i++ {
		if c.decoding {
			*v = append(*v, *new(T))
		}
		fields(c, &(*v)[i])
	}
}

func (c *codec) call(v *share.Call) {
	c.text(&v.Group)
	numbers(c, &v.Node, &v.MaxRecords, &v.MaxBytes)
	c.flags(&v.Session, &v.Exact, &v.Dry)
	list(c, &v.Parts, (*codec).part)

	if w := &v.Worker; c.added() {
		c.text(&w.ID)
		c.text(&w.ClientID)
		c.text(&w.Host)
		c.flags(&w.Resumes, &w.Leaves)
		for i := range v.Parts {
			c.delays(&v.Parts[i])
		}
	}

	if c.added() { // 0.4.0 ends here
		// The number of parts is coded again here. A wrong one must not index past the parts.
		for i := range min(c.length(len(v.Parts)), len(v.Parts)) {
			c.keys(&v.Parts[i])
			c.deletions(&v.Parts[i])
		}
		c.flags(&v.Retention)
		numbers(c, &v.Load)
	}

	if c.added() { // 0.6.0 ends here
		numbers(c, &v.Ticket)
		for i := range min(c.length(len(v.Parts)), len(v.Parts)) {
			list(c, &v.Parts[i].Lost, func(c *codec, t *share.Ticket) { numbers(c, t) })
		}
	}
}

func (c *codec) deletions(v *share.Part) {
	numbers(c, &v.Expired, &v.Compacted.Below)
	c.flags(&v.Compacted.On)
	list(c, &v.Holes, (*codec).span)
}

func (c *codec) keys(v *share.Part) {
	c.flags(&v.Keyed)
	list(c, &v.Keys, func(c *codec, k *share.RecordKey) {
		key := int64(k.Key)
		numbers(c, &k.Offset, &key)
		if c.decoding {
			k.Key = share.KeyHash(key)
		}
	})
}

// delays are the fields of a part that 0.3.0 lacks.
func (c *codec) delays(v *share.Part) {
	for i := range v.Acks {
		numbers(c, &v.Acks[i].DelayMs)
		c.flags(&v.Acks[i].HasDelay)
		c.text(&v.Acks[i].Reason)
	}

	list(c, &v.Outline.Times, func(c *codec, w *share.Waiting) {
		c.span(&w.Span)
		numbers(c, &w.Due)
		numbers(c, &w.Base)
	})
}

func (c *codec) part(v *share.Part) {
	c.tp(&v.TP)
	numbers(c, &v.LeaderEpoch)
	list(c, &v.Acks, (*codec).ack)
	c.flags(&v.Fetch, &v.Outline.Committed)
	numbers(c, &v.LogStart, &v.Stable, &v.High, &v.Outline.From, &v.Outline.To)
	list(c, &v.Outline.Batches, (*codec).batch)
	c.question(&v.Answer)
}

func (c *codec) tp(v *share.TP) {
	c.text(&v.Topic)
	if c.decoding {
		c.b = c.b[copy(v.ID[:], c.b):]
	} else {
		c.b = append(c.b, v.ID[:]...)
	}
	numbers(c, &v.Partition)
}

func (c *codec) span(v *share.Span) {
	numbers(c, &v.First, &v.Last)
	numbers(c, &v.Count)
}

func (c *codec) ack(v *share.Ack) {
	c.span(&v.Span)
	numbers(c, &v.Incarnation)
	numbers(c, &v.Type)
}

func (c *codec) batch(v *share.Batch) {
	numbers(c, &v.First, &v.Last)
	numbers(c, &v.Bytes)
}

func (c *codec) question(v *share.Question) {
	numbers(c, &v.Kind)
	numbers(c, &v.Of, &v.Offset)
}

func (c *codec) reply(v *share.Reply) {
	numbers(c, &v.Code)
	numbers(c, &v.LockMs)
	c.flags(&v.Committed)
	list(c, &v.Parts, (*codec).partReply)

	if c.added() {
		numbers(c, &v.Dead)
	}

	if c.added() { // 0.4.0 ends here
		c.flags(&v.Ordered)
		for i := range min(c.length(len(v.Parts)), len(v.Parts)) {
			numbers(c, &v.Parts[i].Start)
		}
		for i := range min(c.length(len(v.Parts)), len(v.Parts)) {
			numbers(c, &v.Parts[i].Last)
		}
	}
}

func (c *codec) partReply(v *share.PartReply) {
	numbers(c, &v.Code, &v.AckCode)
	numbers(c, &v.Incarnation, &v.Next, &v.Ahead)
	c.flags(&v.Ready, &v.Starved)
	list(c, &v.Grants, (*codec).span)
	c.question(&v.Ask)
}

type notice struct {
	group string
	tp    share.TP
}

func (c *codec) notice(v *notice) {
	c.text(&v.group)
	c.tp(&v.tp)
}

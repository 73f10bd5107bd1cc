package api

import (
	"slices"
	"unicode/utf8"

	"sekali/internal/front"
)

// name returns a part of the path that names a group or a transactional id.
func (c *call) name(wildcard string) (string, error) {
	name := c.r.PathValue(wildcard)
	if !utf8.ValidString(name) {
		return "", invalid("the %s in the path is not UTF-8", wildcard)
	}
	return name, nil
}

func (c *call) getOffsets() error {
	group, err := c.name("group")
	if err != nil {
		return err
	}

	offsets, err := c.as.Committed(c.ctx, group, c.query.Get("topic"))
	none := len(offsets) > 0 && !slices.ContainsFunc(offsets, func(p front.Position) bool { return p.Offset >= 0 })
	if none && c.as.IsQueue(c.ctx, group) {
		err = c.fillStarts(group, offsets)
	}
	if err != nil {
		return err
	}
	return c.sendOffsets(offsets)
}

// fillStarts sets the offsets of all partitions of one topic to a queue's starts. With -1 the queue would seem unused.
func (c *call) fillStarts(queue string, offsets []front.Position) error {
	progress, err := c.as.QueueProgress(c.ctx, queue, false)
	for _, t := range progress.Topics {
		for _, p := range t.Partitions {
			if t.Topic == offsets[0].Topic && int(p.Partition) < len(offsets) {
				offsets[p.Partition].Offset = p.StartOffset
			}
		}
	}
	return err
}

func (c *call) putOffsets() error {
	group, err := c.name("group")
	if err != nil {
		return err
	}
	offsets, err := parseOffsets(c.body, &c.Limits)
	if err != nil {
		return err
	}

	if err := c.authorize(readNeeds(group, offsets...)); err != nil {
		return err
	}
	if err := c.as.Commit(c.ctx, group, offsets); err != nil {
		return mayBeDone(err)
	}
	return c.sendOffsets(offsets)
}

func parseOffsets(body []byte, l *Limits) (offsets []front.Position, err error) {
	seen := map[front.Position]bool{}
	err = decode(body, func(d *decoder, name string) bool {
		if name != "offsets" {
			return false
		}
		d.array(func() {
			at := d.position()
			offsets = append(offsets, at)

			at.Offset = 0 // seen is keyed by the partition alone
			if len(offsets) > l.Partitions {
				d.fail("is past sekali.http.partitions.max, %d", l.Partitions)
			} else if seen[at] {
				d.fail("names a partition for the second time")
			}
			seen[at] = true
		})
		if len(offsets) == 0 {
			d.fail("must have at least one offset")
		}
		return true
	}, "offsets")
	return offsets, err
}

func (d *decoder) position() (at front.Position) {
	d.object(func(name string) bool {
		switch name {
		case "topic":
			at.Topic = string(d.text())
		case "partition":
			at.Partition = d.partition()
		case "offset":
			at.Offset = d.offset()
		default:
			return false
		}
		return true
	}, "topic", "partition", "offset")
	return at
}

func (c *call) sendOffsets(offsets []front.Position) error {
	text := []byte(`{"offsets":[`)
	for i, at := range offsets {
		text = appendText(append(comma(text, i), `{"topic":`...), at.Topic)
		text = append(appendInt(appendInt(text, `,"partition":`, int64(at.Partition)), `,"offset":`, at.Offset), '}')
	}
	return c.send(append(text, "]}\n"...))
}

func (c *call) listGroups() error {
	groups, err := c.as.Groups(c.ctx)
	if err != nil {
		return err
	}

	type groupJSON struct {
		Name  string `json:"name"`
		State string `json:"state"`
	}
	all := make([]groupJSON, len(groups))
	for i, g := range groups {
		all[i] = groupJSON(g)
	}
	return c.respond(map[string]any{"groups": all})
}

package api

import (
	"errors"
	"slices"
	"strconv"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// ofQueue gives a handler the queue that the path names, and responds with its result.
func ofQueue(run func(c *call, queue string) (any, error)) func(*call) error {
	return func(c *call) error {
		queue, err := c.name("group")
		if err != nil {
			return err
		}
		result, err := run(c, queue)
		if err != nil {
			return err
		}
		return c.respond(result)
	}
}

func (c *call) describeQueue(queue string) (any, error) {
	return queueadmin.Describe(c.ctx, c.as, queue, c.Clock.Wall())
}

func parseQueue(body []byte) (topic string, settings map[string]string, err error) {
	var ordered, passLetters bool
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "topic":
			topic = string(d.text())
		case "settings":
			settings = d.settings()
		case "ordered":
			ordered = d.boolean()
		case "pass_letters":
			passLetters = d.boolean()
		default:
			return false
		}
		return true
	}, "topic")
	if err != nil {
		return "", nil, err
	}

	settings, err = queueadmin.WithOrder(settings, ordered, passLetters)
	return topic, settings, err
}

func (c *call) ensureQueue(queue string) (any, error) {
	topic, settings, err := parseQueue(c.body)
	if err == nil {
		err = c.authorizeRead(topic)
	}
	if err != nil {
		return nil, err
	}

	ensured, err := queueadmin.Ensure(c.ctx, c.as, queue, topic, settings)
	if errors.Is(err, front.ErrUnavailable) || errors.Is(err, front.ErrClosed) {
		err = mayBeDone(err)
	}
	if err != nil {
		return nil, err
	}

	ofTopic := queueadmin.OrderWarnings(c.ctx, c.as, topic, settings)
	return struct {
		Created  bool     `json:"created"`
		Warnings []string `json:"warnings,omitempty"`
	}{ensured.Created, append(ensured.Warnings(), ofTopic...)}, nil
}

func (c *call) letterFilter() (f queueadmin.Filter, err error) {
	f = queueadmin.Filter{Reason: c.query.Get("reason"), Key: c.query.Get("key"), Limit: min(100, c.Records)}
	if c.query.Has("key") && f.Key == "" {
		return f, invalid("key is empty; leave it out to choose all letters")
	}

	if c.query.Has("limit") {
		f.Limit, err = strconv.Atoi(c.query.Get("limit"))
		if err != nil || f.Limit < 1 || f.Limit > c.Records {
			return f, invalid("limit must be from 1 to sekali.http.records.max, %d", c.Records)
		}
	}

	for _, name := range []string{"with_gone", "with_delayed"} {
		if !slices.Contains([]string{"", "true", "false"}, c.query.Get(name)) {
			return f, invalid("%s must be true or false", name)
		}
	}
	f.Redrivable, f.Delayed = c.query.Get("with_gone") != "true", c.query.Get("with_delayed") == "true"
	return f, nil
}

func (c *call) listLetters(queue string) (any, error) {
	f, err := c.letterFilter()
	if err != nil {
		return nil, err
	}

	const letterBytes = share.ReasonMax + queueadmin.KeyShownMax
	memory := lease{pool: c.pages}
	defer memory.release()
	if err := memory.acquire(c.ctx, 2*(readBytesDefault+f.Limit*letterBytes), readPatience); err != nil {
		return nil, err
	}

	plan, err := queueadmin.List(c.ctx, c.as, queue, f)
	if err == nil && !c.HasIDRuns() { // below feature level 7, the list may go back to a node that rejects the field
		for i := range plan.Letters {
			plan.Letters[i].Key = ""
		}
	}
	return plan, err
}

// parseLetters takes the field "copy" only if copies is not nil.
func parseLetters(body []byte, l *Limits, copies *bool) (letters []queueadmin.Letter, err error) {
	sameTopic := false
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "letters":
		case "more": // the response that lists the letters may be sent back whole
			d.boolean()
			return true
		case "readers":
			d.array(func() { d.text() })
			return true
		case "copy":
			if copies != nil {
				*copies = d.boolean()
			}
			return copies != nil
		case "assume_same_topic":
			sameTopic = d.boolean()
			return true
		case "expired", "closed":
			d.offset()
			return true
		default:
			return false
		}

		d.array(func() {
			letters = append(letters, d.letter())
			if len(letters) > l.Records {
				d.fail("is past sekali.http.records.max, %d", l.Records)
			}
		})
		return true
	}, "letters")

	if err == nil && sameTopic && copies != nil && !*copies {
		return nil, invalid("assume_same_topic needs copy")
	}

	for i := range letters {
		letters[i].AssumeSameTopic = sameTopic
	}
	return letters, err
}

func (d *decoder) letter() (l queueadmin.Letter) {
	d.object(func(name string) bool {
		switch name {
		case "topic":
			l.Topic = string(d.text())
		case "partition":
			l.Partition = d.partition()
		case "offset":
			l.Offset = d.offset()
		case "count":
			l.Count = int(d.integer(1, share.CountMax))
		case "unproven":
			l.Unproven = d.boolean()
		case "parked", "gone":
			d.boolean()
		case "due_ms":
			l.DueMs = d.offset()
		case "key":
			d.bytes()
		case "reason":
			d.text()
		default:
			return false
		}
		return true
	}, "topic", "partition", "offset", "count")
	return l
}

// chosenLetters returns the letters of the body, once the caller may read their topics.
func (c *call) chosenLetters(copies *bool) ([]queueadmin.Letter, error) {
	letters, err := parseLetters(c.body, &c.Limits, copies)
	for i := 0; err == nil && i < len(letters); i++ {
		err = c.authorizeRead(letters[i].Topic)
	}
	return letters, err
}

func (c *call) redrive(queue string) (any, error) {
	copies := false
	letters, err := c.chosenLetters(&copies)
	if err != nil {
		return nil, err
	}

	apply := queueadmin.Redrive
	if copies {
		memory := lease{pool: c.pages}
		defer memory.release()
		if err := memory.acquire(c.ctx, queueadmin.CopiesMemory, readPatience); err != nil {
			return nil, err
		}
		apply = queueadmin.RedriveCopies
	}

	if _, err := apply(c.ctx, c.as, queue, letters); err != nil {
		return nil, mayBeDone(err)
	}
	return struct{}{}, nil
}

func (c *call) dismiss(queue string) (any, error) {
	letters, err := c.chosenLetters(nil)
	if err != nil {
		return nil, err
	}

	memory := lease{pool: c.pages}
	defer memory.release()
	if err := memory.acquire(c.ctx, queueadmin.PageMemory, readPatience); err != nil {
		return nil, err
	}

	if _, err := queueadmin.Dismiss(c.ctx, c.as, queue, letters); err != nil {
		return nil, mayBeDone(err)
	}
	return struct{}{}, nil
}

package api

import (
	"errors"
	"math"
	"net/http"

	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// settingsMax is more than a topic or a queue has.
const settingsMax = 200

func parseCreate(body []byte) (front.NewTopic, error) {
	t := front.NewTopic{Partitions: -1, Replicas: -1, Settings: map[string]string{}}
	err := decode(body, func(d *decoder, name string) bool {
		switch name {
		case "partitions":
			t.Partitions = int32(d.integer(1, math.MaxInt32))
		case "replicas":
			t.Replicas = int16(d.integer(1, math.MaxInt16))
		case "settings":
			t.Settings = d.settings()
		default:
			return false
		}
		return true
	})
	return t, err
}

func (d *decoder) settings() map[string]string {
	all := map[string]string{}
	d.object(func(setting string) bool {
		all[setting] = string(d.text())
		if len(all) > settingsMax {
			d.fail("is past the limit of %d settings", settingsMax)
		}
		return true
	})
	return all
}

func (c *call) createTopic() error {
	if len(c.body) == 0 {
		c.body = []byte("{}")
	}
	t, err := parseCreate(c.body)
	if err != nil {
		return err
	}

	t.Name, err = c.name("topic")
	if err != nil {
		return err
	}
	if t.Name == WritesTopic {
		return invalid("topic %q is internal; the first request to /v1/writes creates it", t.Name)
	}

	switch err := c.as.CreateTopic(c.ctx, t); {
	case errors.Is(err, front.ErrExists):
		return problem.New(http.StatusConflict, "exists", "topic %q exists, and is left as it is", t.Name)
	case errors.Is(err, front.ErrThrottled): // a connection in memory is not told for how long
		return problem.New(http.StatusTooManyRequests, "throttled",
			"the user's controller_mutation_rate is used up; try again later, or raise it with sekali quota set")
	case errors.Is(err, front.ErrUnavailable), errors.Is(err, front.ErrClosed):
		return mayBeDone(err)
	case err != nil:
		return err
	}
	return c.respond(map[string]string{"name": t.Name})
}

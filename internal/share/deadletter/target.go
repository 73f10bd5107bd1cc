package deadletter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"sekali/internal/front"
	"sekali/internal/mirror/owner"
	"sekali/internal/share/queues"
	"sekali/internal/storage/store"
)

// enableSetting is a topic's consent. Letters are written with the node's rights, so no ACL protects it.
const enableSetting = "errors.deadletterqueue.group.enable"

// letterRoom is what a letter's own headers may add to the original.
const letterRoom = 4096

var errMissing = errors.New("the dead-letter topic does not exist")

// target returns the topic for the letters, or why it may not have them.
func (s *Sender) target(ctx context.Context, d *queues.DeadRecords) (front.Topic, error) {
	ctx, cancel := s.step(ctx)
	defer cancel()

	name, policy := d.DeadTopic, s.c.Policy()
	if err := policy.CheckName(name, d.Topic); err != nil {
		return front.Topic{}, err
	}

	t, err := s.c.Node.Topic(ctx, name)
	if errors.Is(err, front.ErrNotFound) && policy.Create {
		err = s.create(ctx, name, d.Topic)
		if err == nil || errors.Is(err, front.ErrExists) {
			t, err = s.c.Node.Topic(ctx, name)
		}
	}
	if errors.Is(err, front.ErrNotFound) {
		return t, errMissing
	} else if err != nil {
		return t, err
	}

	settings, err := s.c.Node.Settings(ctx, name)
	if err != nil {
		return t, err
	}
	return t, CheckSettings(settings)
}

func (s *Sender) create(ctx context.Context, name, source string) error {
	from, err := s.c.Node.Topic(ctx, source)
	if err != nil {
		return err
	}
	return s.c.Node.CreateTopic(ctx, front.NewTopic{Name: name, Partitions: -1, Replicas: -1, Settings: Settings(&from)})
}

// Settings are those of a new topic for the letters of a source. It keeps them for good, as they may be the only
// copies, and has room for the source's largest record.
func Settings(source *front.Topic) map[string]string {
	return map[string]string{
		enableSetting:       "true",
		"cleanup.policy":    "delete",
		"retention.ms":      "-1",
		"retention.bytes":   "-1",
		"max.message.bytes": strconv.FormatInt(min(int64(source.BatchBytesMax)+letterRoom, math.MaxInt32), 10),
	}
}

// CheckName returns why a topic of this name may not have the letters for records of source.
func (p Policy) CheckName(name, source string) error {
	switch {
	case strings.HasPrefix(name, "__"):
		return errors.New("a name that begins with __ is for internal topics")
	case !strings.HasPrefix(name, p.Prefix):
		return fmt.Errorf("the topic's name must begin with %q, the errors.deadletterqueue.topic.name.prefix", p.Prefix)
	case name == source:
		return errors.New("the queue would be delivered its own letters without end; read them with another group")
	}
	return store.CheckName(name)
}

// CheckSettings returns why a topic with these settings may not have letters.
func CheckSettings(settings map[string]string) error {
	switch {
	case !strings.EqualFold(strings.TrimSpace(settings[enableSetting]), "true"):
		return errors.New("the topic needs the setting " + enableSetting + "=true")
	case settings[owner.Setting] != "":
		return errors.New("the topic is a mirror's copy")
	case strings.Contains(settings["cleanup.policy"], "compact"):
		return errors.New("compaction would remove letters with equal keys; set the topic's cleanup.policy to delete")
	}
	return nil
}

// CheckKeeps returns why a topic with these settings may not have the last copy of a record.
func CheckKeeps(settings map[string]string) error {
	for _, limit := range []string{"retention.ms", "retention.bytes"} {
		if !strings.HasPrefix(strings.TrimSpace(settings[limit]), "-") {
			return fmt.Errorf("the dead-letter topic does not keep its records for good; set its %s to -1", limit)
		}
	}
	return CheckSettings(settings)
}

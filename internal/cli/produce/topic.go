package produce

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/shell"
	"sekali/internal/front/fronttag"
)

// Added partitions are noticed after metadataAge. Apache Kafka reports a topic as unknown while it creates it, so that
// answer is believed only after creationWait.
const (
	metadataAge  = 5 * time.Minute
	creationWait = time.Second
)

// open looks the topic up. Without create, a topic that does not exist is no error: empty input creates nothing.
func (p *producer) open(ctx context.Context, create bool) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	// An unknown topic ends the attempts if it is not to be created, if it is still unknown creationWait after begin, or
	// if a quota would delay its creation beyond the deadline.
	begin := p.clock.Mono()
	missing, throttled := false, false
	deadline := begin + p.Timeout
	err := retry(ctx, func() error {
		err := p.refresh(ctx, false)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			missing = true
			if create {
				err = p.refresh(ctx, true)
			}
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) && create && p.throttle > 0 {
			begin = p.clock.Mono() + p.throttle // the topic can be created only then
			throttled = begin >= deadline && p.throttle > creationWait
			if throttled {
				return nil
			}
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) && (!create || p.clock.Mono()-begin > creationWait) {
			return nil
		}
		return err
	})

	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		return fmt.Errorf("%s: a topic name has 1 to 249 of the characters a-z A-Z 0-9 . _ -",
			kerr.InvalidTopicException.Message)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%w It takes an ACL that allows writing, and creating if it is new; see: sekali acl list", err)
	case missing && create && err != nil && !transient(err):
		return p.creationFailure(ctx, err)
	case err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition):
		return err
	case throttled:
		return fmt.Errorf("no such topic, and the broker does not create it while a quota (controller_mutation_rate) "+
			"throttles this client; try again in %v", (p.throttle + time.Second - 1).Truncate(time.Second))
	case p.leaders == nil && create:
		return fmt.Errorf("no such topic, and the broker did not create it; run: %s",
			shell.Command("sekali topic create", p.Topic))
	case p.leaders == nil:
		return nil
	}

	if missing {
		p.Created(len(p.leaders))
	}
	p.limits = p.describe(ctx)
	p.sticky = rand.Int32N(int32(len(p.leaders)))
	p.rotate()
	return p.hasPartition(p.Input.Partition)
}

// creationFailure explains a rejected automatic creation. Metadata has only an error code, whose general text can
// mislead, so the broker is asked for its reason with a request that creates nothing.
func (p *producer) creationFailure(ctx context.Context, cause error) error {
	code, _ := errors.AsType[*kerr.Error](cause)
	reason := "its log has the reason"
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: p.Topic, NumPartitions: -1, ReplicationFactor: -1}}
	if resp, err := req.RequestWith(ctx, p.cl); err == nil && len(resp.Topics) == 1 {
		if t := resp.Topics[0]; t.ErrorCode == code.Code && t.ErrorMessage != nil {
			reason = *t.ErrorMessage
		}
	}
	return fmt.Errorf("the broker did not create the topic: %w", &rejection{code, reason})
}

// refresh reads the topic's partitions and their leaders.
func (p *producer) refresh(ctx context.Context, create bool) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &p.Topic}}
	req.AllowAutoTopicCreation = create
	fronttag.Mark(&req.UnknownTags)

	p.refreshed = p.clock.Mono()
	resp, err := req.RequestWith(ctx, p.cl)
	if err != nil {
		return err
	}

	p.throttle = time.Duration(resp.ThrottleMillis) * time.Millisecond
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return err
		}
		p.delays.RetentionMs = fronttag.RetentionOf(&t.UnknownTags)
		p.delays.Delays = fronttag.Delays(&t.UnknownTags)
		p.delays.Held = fronttag.QueueHold(&t.UnknownTags)
		for _, part := range t.Partitions {
			for len(p.leaders) < len(t.Partitions) {
				p.leaders = append(p.leaders, -1)
			}
			if part.Partition >= 0 && int(part.Partition) < len(p.leaders) {
				p.leaders[part.Partition] = part.Leader
			}
		}
	}

	if p.leaders == nil {
		return kerr.LeaderNotAvailable
	}
	return nil
}

func (p *producer) hasPartition(partition int32) error {
	if int(partition) < len(p.leaders) {
		return nil
	}
	return fmt.Errorf("%s has no partition %d (its last is %d)", p.Topic, partition, len(p.leaders)-1)
}

// rotate moves records without a key on to the next partition that has a leader.
func (p *producer) rotate() {
	for range p.leaders {
		p.sticky = (p.sticky + 1) % int32(len(p.leaders))
		if p.leaders[p.sticky] >= 0 {
			return
		}
	}
}

package pipeline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// kafkaSecurity gives Kafka the logins and ACLs of sekali. Its nodes talk to each other without TLS.
var kafkaSecurity = []string{
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
	"ssl.keystore.type=PEM",
	"sasl.enabled.mechanisms=SCRAM-SHA-512",
	"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=" +
		"org.apache.kafka.common.security.scram.ScramLoginModule required;",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
}

func (s *site) kafkaCommand(
	ctx context.Context, folder string, c *localcluster.Cluster, n *localcluster.Node,
) ([]string, error) {
	own := []string{"ssl.keystore.location=" + keyStoreOf(n),
		"listeners=" + s.listeners(n) + ",CONTROLLER://" + n.Peer, "advertised.listeners=" + s.listeners(n)}

	settings := slices.Concat(commonSettings, kafkaSecurity, suite.PromptDeletion, own)
	program, err := localcluster.Kafka(ctx, folder, settings...)
	if err != nil {
		return nil, err
	}
	return program(c, n)
}

// kafka is the site of both of Kafka's sides, so that they have the same warm JVMs.
type kafka struct {
	*site
	fetchers         int // the nodes' num.replica.fetchers
	flushingFetchers int // what the side kafka-flush gets
}

// prepareKafka starts Kafka if a row needs it, and warms it for that row.
func (b *bench) prepareKafka(ctx context.Context, r row) error {
	sides := slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !isKafka(side) })
	if len(sides) == 0 {
		return nil
	}

	if b.kafka == nil {
		starting, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()

		s, err := b.startSite(starting, build{worker: b.own.worker})
		if err != nil {
			return err
		}
		b.kafka = &kafka{site: s, fetchers: 1, flushingFetchers: 1}
	}

	err := b.kafka.WarmUp(&b.figures, r.name, sides, b.Warm, func(side string, d time.Duration) (suite.Warmth, error) {
		got, err := b.kafka.try(ctx, turn{load: r.load, side: side, length: d})
		return suite.Warmth{Rate: got[perSecond], Compilers: got[compilerCores]}, err
	})
	if err != nil || r.rate > 0 || !slices.Contains(sides, apacheFlushed) {
		return err
	}
	return b.kafka.chooseFetchers(ctx, turn{load: r.load, side: apacheFlushed, length: b.Turn})
}

// chooseFetchers gives Kafka that flushes the number of replica fetchers with which a turn books most. A fetcher
// flushes its partitions one after the other, so more of them wait less, but they make more requests.
func (k *kafka) chooseFetchers(ctx context.Context, t turn) error {
	best, bestRate := 0, 0.0
	for _, k.flushingFetchers = range []int{1, 4} {
		got, err := k.try(ctx, t)
		if err != nil {
			return err
		}

		rate := got[perSecond]
		fmt.Fprintf(os.Stderr, "%s: %.0f %s with %d fetchers\n", t.side, rate, perSecond, k.flushingFetchers)
		if rate > bestRate {
			best, bestRate = k.flushingFetchers, rate
		}
	}

	k.flushingFetchers = best
	return nil
}

// try takes a turn that does not count, and returns its figures by unit.
func (k *kafka) try(ctx context.Context, t turn) (map[string]float64, error) {
	figures := map[string]float64{}
	t.note = func(unit string, value float64) { figures[unit] = value }

	return figures, k.take(ctx, t)
}

// take runs a turn with the settings of its side. They are the nodes' own, and so cover the internal topics too.
func (k *kafka) take(ctx context.Context, t turn) error {
	flushEvery, fetchers := int64(math.MaxInt64), 1 // Kafka's defaults
	if t.side == apacheFlushed {
		flushEvery, fetchers = 1, k.flushingFetchers
	}

	changing, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := errors.Join(k.Reconfigure(changing, "log.flush.interval.messages", fmt.Sprint(flushEvery)),
		k.ChangeFetchers(changing, k.fetchers, fetchers))
	if err != nil {
		return err
	}
	k.fetchers = fetchers

	if err := k.site.take(ctx, t); err != nil {
		return err
	}
	t.note("replica fetchers", float64(fetchers))
	return nil
}

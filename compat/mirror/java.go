package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"sekali/internal/localcluster"
)

// A round starts nine JVMs. They start from archives of their classes, which saves much of their time.
const (
	useArchive     = "-XX:SharedArchiveFile="
	writeArchive   = "-XX:ArchiveClassesAtExit="
	brokerArchive  = "target/broker.jsa"
	streamsArchive = "target/streams.jsa"
	jars           = "target/lib"
)

// kafkaSettings make a small broker whose death is noticed in three seconds.
var kafkaSettings = []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=300",
	"replica.fetch.backoff.ms=200", "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	"min.insync.replicas=2", "num.network.threads=1", "num.io.threads=3", "group.coordinator.threads=1",
	"log.cleaner.dedupe.buffer.size=2097152"}

func (r *round) archiveFlag() string {
	if r.archiving {
		return writeArchive
	}
	return useArchive
}

func (r *round) jvm(archive string) []string {
	return []string{archive, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms256m", "-Xmx512m",
		"-XX:MetaspaceSize=128m", "-XX:-UsePerfData", "-Djava.io.tmpdir=" + r.home,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"}
}

func (r *round) kafkaBroker(ctx context.Context) localcluster.Program {
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		listeners, err := r.listeners(r.from, n, ",CONTROLLER://"+n.Peer)
		if err == nil && r.pool {
			listeners, err = r.delayMarkers(listeners)
		}
		if err != nil {
			return nil, err
		}
		return localcluster.KafkaBroker{Lib: jars, JVM: r.jvm(r.archiveFlag() + brokerArchive),
			FormatJVM: r.jvm(useArchive + brokerArchive),
			Settings: slices.Concat(commonSettings, kafkaSettings, listeners, r.securitySettings(r.from),
				[]string{fmt.Sprint("default.replication.factor=", len(c.Nodes))}),
		}.Program(ctx)(c, n)
	}
}

func (r *round) streams(s *site) []string {
	return slices.Concat([]string{"java"}, r.jvm(r.archiveFlag()+streamsArchive),
		[]string{"-cp", jars + "/*", "Count", s.bootstrap(), r.path(s.name + "/streams")})
}

// prepareJava fetches the jars and writes the class archives, unless they are there.
func prepareJava(ctx context.Context, o options) error {
	if out, err := exec.CommandContext(ctx, "./libraries.sh").CombinedOutput(); err != nil {
		return fmt.Errorf("fetch Apache Kafka: %w: %s", err, out)
	}
	if _, err := os.Stat(brokerArchive); err == nil {
		return nil
	}
	_, err := inRound(ctx, o, plan{name: "archives", kafka: true, archiving: true}, (*round).writeArchives)
	return err
}

// writeArchives runs the pipeline on one broker, so that both JVMs load their classes, and shuts them down.
func (r *round) writeArchives(ctx context.Context) error {
	r.from = &site{name: "source"}
	return r.steps(ctx,
		step{"start a broker", func(ctx context.Context) error {
			return r.startSite(ctx, r.from, 1, r.kafkaBroker(ctx))
		}},
		step{"create the topics", r.createTopics},
		step{"start the clients", r.startPipeline},
		step{"await outputs", r.awaitProgress},
		step{"shut down", func(ctx context.Context) error {
			r.from.stopClients()
			return r.from.Nodes[0].Stop(ctx)
		}})
}

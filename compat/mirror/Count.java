import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * Numbers the orders of each account with Kafka Streams: {@code Count BOOTSTRAP STATE_DIR}. An order passes through a
 * repartition topic, which Streams purges, and a store with a compacted changelog. Its output is "ORDER NUMBER", with
 * the account as key.
 */
public final class Count {
    private Count() {}

    public static void main(String[] args) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("orders")
                .groupBy((key, order) -> "account-" + Math.floorMod(order.hashCode(), 11), Grouped.as("accounts"))
                .aggregate(
                        () -> "none 0",
                        (account, order, last) -> order + " " + (Long.parseLong(last.split(" ")[1]) + 1),
                        Materialized.<String, String>as(Stores.inMemoryKeyValueStore("latest")).withCachingDisabled())
                .toStream()
                .to("invoices");

        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("application.id", "billing");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        config.put("commit.interval.ms", 800);
        config.put("linger.ms", 200);
        config.put("max.in.flight.requests.per.connection", 1);
        config.put("repartition.purge.interval.ms", 1000);
        config.put("session.timeout.ms", 6000);
        config.put("heartbeat.interval.ms", 500);
        config.put("reconnect.backoff.max.ms", 300);
        config.put("retry.backoff.max.ms", 300);
        config.put("enable.metrics.push", false);

        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.REPLACE_THREAD);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}

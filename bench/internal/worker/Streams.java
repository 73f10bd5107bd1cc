import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Properties;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * The job of job.go on Kafka Streams. A line of input starts a turn:
 *
 * <pre>ADDRESSES INPUT NAME LEAD_IN PAYMENTS IN_MEMORY CACHED</pre>
 *
 * It prints "timed" after the lead-in, and "handled" after the last payment. The next line ends the turn, and is
 * answered with "closed".
 */
public class Streams {
    /** Counts the payments of all tasks, which share one thread. */
    static class Progress {
        final long leadIn;
        final long payments;
        long handled;

        Progress(long leadIn, long payments) {
            this.leadIn = leadIn;
            this.payments = payments;
        }

        void count() {
            if (handled == leadIn) {
                System.out.println("timed");
            }
            if (++handled == payments) {
                System.out.println("handled");
            }
        }
    }

    static class Book implements Processor<String, Long, String, Long> {
        final Progress progress;
        ProcessorContext<String, Long> context;
        KeyValueStore<String, Long> balances;

        Book(Progress progress) {
            this.progress = progress;
        }

        @Override
        public void init(ProcessorContext<String, Long> context) {
            this.context = context;
            balances = context.getStateStore("balances");
        }

        @Override
        public void process(Record<String, Long> payment) {
            Long old = balances.get(payment.key());
            long balance = payment.value() + (old == null ? 0 : old);
            balances.put(payment.key(), balance);
            context.forward(payment.withValue(balance));
            progress.count();
        }
    }

    static KafkaStreams create(String[] order) {
        String addresses = order[0];
        String input = order[1];
        String name = order[2];
        var progress = new Progress(Long.parseLong(order[3]), Long.parseLong(order[4]));
        boolean inMemory = Boolean.parseBoolean(order[5]);
        boolean cached = Boolean.parseBoolean(order[6]);

        var store = Stores.keyValueStoreBuilder(
            inMemory ? Stores.inMemoryKeyValueStore("balances") : Stores.persistentKeyValueStore("balances"),
            Serdes.String(), Serdes.Long());
        var topology = new Topology()
            .addSource("in", new StringDeserializer(), new LongDeserializer(), input)
            .addProcessor("book", () -> new Book(progress), "in")
            .addStateStore(cached ? store.withCachingEnabled() : store, "book")
            .addSink("out", name, new StringSerializer(), new LongSerializer(), "book");

        var settings = new Properties();
        settings.put("bootstrap.servers", addresses);
        settings.put("application.id", name);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("replication.factor", addresses.split(",").length);
        settings.put("enable.metrics.push", false);
        return new KafkaStreams(topology, settings);
    }

    public static void main(String[] args) throws IOException {
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            KafkaStreams streams = create(line.split(" "));
            streams.setUncaughtExceptionHandler(error -> {
                error.printStackTrace();
                Runtime.getRuntime().halt(1);
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });

            streams.start();
            orders.readLine();
            streams.close();
            streams.cleanUp();
            System.out.println("closed");
        }
    }
}

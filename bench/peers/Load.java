import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's own client with its defaults (idempotent, acks=all, batches of 16 KiB), one JVM for all brokers so that it
 * stays compiled. For each line "HOST:PORT PID MILLISECONDS" it writes records of 1 KiB to a new topic for so long and
 * reads them back. It answers with a line: MB/s and CPU seconds per GB of that process, of writing and of reading.
 */
public class Load {
    private static final byte[] VALUE = new byte[1024];

    public static void main(String[] args) throws Exception {
        new Random(1).nextBytes(VALUE);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            Map<String, Object> settings = Map.of("bootstrap.servers", words[0]);
            ProcessHandle server = ProcessHandle.of(Long.parseLong(words[1])).orElseThrow();
            TopicPartition partition = new TopicPartition("java-" + System.nanoTime(), 0);
            try (Admin admin = Admin.create(settings)) {
                admin.createTopics(List.of(new NewTopic(partition.topic(), 1, (short) 1))).all().get();
                String written = write(settings, partition, server, Long.parseLong(words[2]));
                String read = read(settings, partition, server);
                admin.deleteTopics(List.of(partition.topic())).all().get();
                System.out.println(written + " " + read);
            }
        }
    }

    private static String write(Map<String, Object> settings, TopicPartition to, ProcessHandle server, long ms)
            throws Exception {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.send(new ProducerRecord<>(to.topic(), 0, null, VALUE)).get();
            AtomicReference<Exception> failed = new AtomicReference<>();
            Meter meter = new Meter(server);
            long records = 0;
            for (; System.nanoTime() - meter.began < ms * 1_000_000; records++) {
                producer.send(new ProducerRecord<>(to.topic(), 0, null, VALUE), (at, e) -> failed.compareAndSet(null, e));
            }
            producer.flush();
            if (failed.get() != null) {
                throw failed.get();
            }
            return meter.stop(records);
        }
    }

    /** Reads the partition again and again, a GB at least: processor time is told in steps of 10 ms. */
    private static String read(Map<String, Object> settings, TopicPartition from, ProcessHandle server) {
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(from));
            // Short of the end, where a fetch would wait for more and hold the next pass up.
            long end = consumer.endOffsets(List.of(from)).get(from) * 9 / 10;
            Meter meter = new Meter(server);
            long records = 0;
            while (records < 1_000_000) {
                for (consumer.seek(from, 0); consumer.position(from) <= end; ) {
                    records += consumer.poll(Duration.ofSeconds(1)).count();
                }
            }
            return meter.stop(records);
        }
    }

    private record Meter(ProcessHandle server, long began, long cpu) {
        Meter(ProcessHandle server) {
            this(server, System.nanoTime(), server.info().totalCpuDuration().orElseThrow().toNanos());
        }

        String stop(long records) {
            Meter now = new Meter(server);
            double bytes = records * VALUE.length;
            return bytes * 1e3 / (now.began - began) + " " + (now.cpu - cpu) / bytes;
        }
    }
}

package sekali.compat;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Reads a topic to its given ends in the group of the same name, committing as it goes and at the end. */
final class Member {
    private Member() {}

    static void consume(String bootstrap, String topic, String ends, Path out) throws IOException {
        long[] end = Arrays.stream(ends.split(",")).mapToLong(Long::parseLong).toArray();
        long[] next = new long[end.length];
        Properties config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("group.id", topic);
        config.put("auto.offset.reset", "earliest");
        config.put("auto.commit.interval.ms", "100");
        config.put("heartbeat.interval.ms", "300");
        config.put("fetch.max.wait.ms", "200");
        try (OutputStream read = Files.newOutputStream(out);
                KafkaConsumer<byte[], byte[]> consumer =
                        new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!Arrays.equals(next, end)) {
                for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofMillis(200))) {
                    List<Main.HeaderLine> headers = new ArrayList<>();
                    r.headers().forEach(h -> headers.add(new Main.HeaderLine(h.key(), h.value())));
                    Main.put(read,
                            new Main.RecordLine(r.partition(), r.offset(), r.timestamp(), r.key(), r.value(), headers));
                    next[r.partition()] = r.offset() + 1;
                }
            }
            consumer.commitSync();
        }
    }
}

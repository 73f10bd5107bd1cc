package sekali.compat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Sink BOOTSTRAP TOPIC CHECKPOINTS NAMING: two subtasks each count from 0 into Flink's exactly-once sink; the key is the
 * subtask, the value the number. It resumes from the newest checkpoint in the directory.
 */
public final class Sink {
    private static final long STREAM = 1_000_000_000L; // numbers of one subtask: more than any run writes

    private Sink() {}

    public static void main(String[] args) throws Exception {
        String topic = args[1];
        Path checkpoints = Files.createDirectories(Path.of(args[2]));
        Configuration c = new Configuration();
        c.setString("execution.checkpointing.interval", "1s");
        c.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
        c.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        c.setString("rest.bind-address", "127.0.0.1");
        newest(checkpoints).ifPresent(p -> c.setString("execution.state-recovery.path", p.toUri().toString()));

        KafkaRecordSerializationSchema<Long> format = KafkaRecordSerializationSchema.<Long>builder()
            .setTopic(topic)
            .setKeySerializationSchema(new Key())
            .setValueSerializationSchema(new Value())
            .build();
        KafkaSink<Long> sink = KafkaSink.<Long>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(format)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(topic)
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[3]))
            .setProperty("transaction.timeout.ms", "600000") // Flink's default is above the broker's limit
            .build();
        StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, c);
        env.fromSource(new DataGeneratorSource<>(n -> n, 2 * STREAM, RateLimiterStrategy.perSecond(2000), Types.LONG),
            WatermarkStrategy.noWatermarks(), "numbers").uid("numbers").sinkTo(sink).uid("sink");
        env.execute(topic);
    }

    // Classes, because Flink cannot infer the type of a lambda here.
    private static final class Key implements SerializationSchema<Long> {
        @Override public byte[] serialize(Long n) { return text(n / STREAM); }
    }

    private static final class Value implements SerializationSchema<Long> {
        @Override public byte[] serialize(Long n) { return text(n % STREAM); }
    }

    private static byte[] text(long n) { return Long.toString(n).getBytes(StandardCharsets.UTF_8); }

    private static Optional<Path> newest(Path checkpoints) throws IOException {
        try (Stream<Path> files = Files.walk(checkpoints)) {
            return files.filter(p -> p.endsWith("_metadata")).max(Comparator.comparing(p -> p.toFile().lastModified()));
        }
    }
}

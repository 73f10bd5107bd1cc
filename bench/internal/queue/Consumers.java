import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Polls as kafka-share-consumer-perf-test does, but stays warm between turns and does not time the joining.
 * Each line of input is a turn: BOOTSTRAP CONSUMERS SINGLY MILLISECONDS MAX_RECORDS. It prints records a second.
 */
public class Consumers {
    public static void main(String[] args) {
        try (var in = new Scanner(System.in)) {
            while (in.hasNext()) {
                System.out.println(turn(in.next(), in.nextInt(), in.nextBoolean(), in.nextLong(), in.nextLong()));
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    static double turn(String bootstrap, int consumers, boolean singly, long ms, long limit) throws Exception {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
        var group = UUID.randomUUID().toString();
        try (var admin = Admin.create(settings)) {
            var set = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(set)))
                .all().get();
        }
        settings.put("group.id", group);
        if (singly) {
            settings.putAll(Map.of("share.acquire.mode", "record_limit", "max.poll.records", 1));
        }
        var total = new AtomicLong();
        var joined = new CyclicBarrier(consumers);
        Callable<Double> consume = () -> {
            try (var c = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                c.subscribe(List.of("in"));
                if (c.poll(Duration.ofMinutes(1)).isEmpty()) {
                    throw new TimeoutException("no record arrives");
                }
                c.commitSync();
                joined.await(1, TimeUnit.MINUTES);
                long began = System.nanoTime(), records = 0;
                while (System.nanoTime() - began < ms * 1_000_000 && total.get() < limit) {
                    int got = c.poll(Duration.ofMillis(100)).count();
                    records += got;
                    total.addAndGet(got);
                }
                return records * 1e9 / (System.nanoTime() - began);
            }
        };
        var threads = Executors.newFixedThreadPool(consumers);
        double rate = 0;
        for (var result : threads.invokeAll(Collections.nCopies(consumers, consume))) {
            rate += result.get();
        }
        threads.shutdown();
        return rate;
    }
}

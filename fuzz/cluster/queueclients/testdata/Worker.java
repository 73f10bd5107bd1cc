import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The worker of docs/queues.md, which also rejects some records and sleeps past some locks. */
public class Worker {
    @SuppressWarnings("removal")
    public static void main(String[] args) throws Exception {
        var consumer = new KafkaShareConsumer<>(Map.<String, Object>of("bootstrap.servers", args[0], "group.id", "billing",
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 3),
            new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0], "transactional.id", "java"),
            new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        consumer.subscribe(List.of("orders"));
        var queue = new ConsumerGroupMetadata("billing", 1, "sekali.share", Optional.empty());
        for (int taken = 0; ; ) {
            for (var r : consumer.poll(Duration.ofSeconds(1))) {
                if (r.value().startsWith("poison")) {
                    consumer.acknowledge(r, AcknowledgeType.REJECT);
                    continue;
                }
                if (++taken % 20 == 0) {
                    Thread.sleep(1500);
                }
                producer.beginTransaction();
                try {
                    producer.send(new ProducerRecord<>("invoices", r.value()));
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(r.topic(), r.partition()),
                        new OffsetAndMetadata(0, r.offset() + ":" + r.deliveryCount().get())), queue);
                    producer.commitTransaction();
                    System.out.println("COMMITTED");
                } catch (CommitFailedException lockLost) {
                    producer.abortTransaction();
                    System.out.println("LOCK LOST");
                }
                consumer.acknowledge(r, AcknowledgeType.RELEASE);
            }
        }
    }
}

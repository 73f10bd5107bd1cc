import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Loops that act on a commit as soon as it is acknowledged. The arguments are the brokers, and for each loop
 * GROUP,ID,ID... A loop reads GROUP-in, and writes the offset of each input to GROUP-out in a transaction of its own.
 * Its ids take turns, each with its own partition. The group "inside" commits its offset in the transaction, and any
 * other after it.
 */
public class Pool {
  public static void main(String[] args) {
    Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    for (String loop : List.of(args).subList(1, args.length)) {
      List<String> names = List.of(loop.split(","));
      new Thread(() -> run(args[0], names.getFirst(), names.subList(1, names.size()))).start();
    }
  }

  static KafkaProducer<String, String> producer(String brokers, String setting, String value) {
    return new KafkaProducer<>(
        Map.of("bootstrap.servers", brokers, "enable.metrics.push", false, "linger.ms", 0, setting, value),
        new StringSerializer(), new StringSerializer());
  }

  static void run(String brokers, String group, List<String> ids) {
    var feeder = producer(brokers, "acks", "all");
    var pool = new ArrayList<KafkaProducer<String, String>>();
    for (String id : ids) {
      pool.add(producer(brokers, "transactional.id", id));
      pool.getLast().initTransactions();
    }
    var consumer = new KafkaConsumer<>(
        Map.<String, Object>of("bootstrap.servers", brokers, "enable.metrics.push", false, "group.id", group,
            "enable.auto.commit", false, "auto.offset.reset", "earliest", "max.poll.records", 1),
        new StringDeserializer(), new StringDeserializer());
    var input = new TopicPartition(group + "-in", 0);
    consumer.assign(List.of(input));
    while (true) {
      feeder.send(new ProducerRecord<>(input.topic(), 0, null, ""));
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        int turn = (int) (record.offset() % pool.size());
        var producer = pool.get(turn);
        var next = Map.of(input, new OffsetAndMetadata(record.offset() + 1));
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(group + "-out", turn, null, Long.toString(record.offset())));
        if (group.equals("inside")) {
          producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
        }
        producer.commitTransaction();
        if (!group.equals("inside")) {
          consumer.commitSync(next);
        }
      }
    }
  }
}

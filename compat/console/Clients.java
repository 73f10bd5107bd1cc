import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The clients that the console shows. Arguments: a direct address, and one whose link loses acknowledgements. A line
 * on standard input is a name, with which a producer, a group and a transaction then start; its end stops all.
 */
public class Clients {
  public static void main(String[] args) throws Exception {
    String direct = args[0], lossy = args[1];
    steady(producer(lossy, "checkout-api", Map.of()), "payments", 25, 0);
    steady(producer(lossy, "legacy-billing", Map.of("enable.idempotence", false)), "invoices", 60, 0);
    steady(producer(direct, "ledger-writer", Map.of()), "payments", 20, 0);
    steady(producer(direct, "statement-export", Map.of("batch.size", 0)), "statements", 150, 9);
    consume(direct, "settlement", "payments", "transfers");

    KafkaProducer<String, String> transfers = transactional(direct, "transfers", "transfers-1");
    for (int i = 0; i < 3; i++) {
      transfers.beginTransaction();
      transfers.send(payment("transfers", i, 0)).get();
      if (i == 0) transfers.commitTransaction();
      if (i == 1) transfers.abortTransaction();
    }
    System.out.println("started");

    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String name; (name = in.readLine()) != null; ) {
      ProducerRecord<String, String> record = new ProducerRecord<>("odd", name, name + "\n" + "x".repeat(5000));
      record.headers().add(name, name.getBytes(StandardCharsets.UTF_8)).add("binary", new byte[] {0, -1});
      producer(direct, name, Map.of()).send(record).get();
      consume(direct, name, "odd");
      KafkaProducer<String, String> open = transactional(direct, name + " 2", name);
      open.beginTransaction();
      open.send(record).get();
      System.out.println("named");
    }
    System.exit(0);
  }

  static KafkaProducer<String, String> producer(String address, String id, Map<String, Object> more) {
    Map<String, Object> config = new HashMap<>(more);
    config.putAll(Map.of("bootstrap.servers", address, "client.id", id));
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  static KafkaProducer<String, String> transactional(String address, String client, String id) {
    var producer = producer(address, client, Map.of("transactional.id", id, "transaction.timeout.ms", 600_000));
    producer.initTransactions();
    return producer;
  }

  static ProducerRecord<String, String> payment(String topic, int n, int padding) {
    String value = "{\"id\":\"pay-" + n + "\",\"amount\":" + (1000 + n * 37 % 9000) + ",\"currency\":\"IDR\"}";
    ProducerRecord<String, String> record = new ProducerRecord<>(topic, "account-" + n % 17, value + " ".repeat(padding));
    record.headers().add("message-id", (Thread.currentThread().getName() + "-" + n).getBytes(StandardCharsets.UTF_8));
    return record;
  }

  /** Sends a record every pauseMs; every largeEvery-th is too large for a topic with a small limit. */
  static void steady(KafkaProducer<String, String> producer, String topic, int pauseMs, int largeEvery) {
    new Thread(() -> {
      try {
        for (int n = 1; ; n++) {
          producer.send(payment(topic, n, largeEvery > 0 && n % largeEvery == 0 ? 4000 : 0));
          Thread.sleep(pauseMs);
        }
      } catch (InterruptedException e) {
        producer.close();
      }
    }).start();
  }

  static void consume(String address, String group, String... topics) {
    Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", group, "client.id", group,
        "isolation.level", "read_committed", "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1000,
        "fetch.min.bytes", 100_000);
    new Thread(() -> {
      try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of(topics));
        while (true) consumer.poll(Duration.ofSeconds(1));
      }
    }).start();
  }
}

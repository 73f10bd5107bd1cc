package payments;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The service of examples/spring with Kafka's own client. Its argument is send or worker. */
class Plain {
  private static final String PREFIX = System.getenv("PREFIX");
  private static final Map<String, Object> CLIENT =
      Map.of(
          "bootstrap.servers", System.getenv("BROKERS"),
          "request.timeout.ms", 3000,
          "socket.connection.setup.timeout.ms", 1000,
          "key.serializer", StringSerializer.class,
          "value.serializer", StringSerializer.class,
          "key.deserializer", StringDeserializer.class,
          "value.deserializer", StringDeserializer.class);

  public static void main(String[] args) throws ExecutionException, InterruptedException {
    if (args[0].equals("send")) {
      send();
    } else {
      work();
    }
  }

  private static void send() throws InterruptedException {
    try (var producer = new KafkaProducer<String, String>(CLIENT);
        var lines = new Scanner(System.in, UTF_8)) {
      while (lines.hasNextLine()) {
        Payment payment = Payment.parse(lines.nextLine());
        var record = new ProducerRecord<>(PREFIX + "payments", payment.account(), payment.toJson());
        record.headers().add("message-id", payment.messageId().getBytes(UTF_8));
        try {
          producer.send(record).get();
          System.out.println("stored " + payment.id());
        } catch (ExecutionException e) {
          System.out.println("failed " + payment.id() + ": " + e.getCause());
        }
      }
    }
  }

  /** Any error ends it, and a restart resumes at the committed offsets. */
  private static void work() throws ExecutionException, InterruptedException {
    var producing = new HashMap<>(CLIENT);
    producing.put("transactional.id", PREFIX + "billing-" + System.getenv("INSTANCE"));
    producing.put("transaction.timeout.ms", 10_000);

    var consuming = new HashMap<>(CLIENT);
    consuming.put("group.id", PREFIX + "billing");
    consuming.put("session.timeout.ms", 10_000);
    consuming.put("max.poll.records", 10);
    consuming.put("isolation.level", "read_committed");
    consuming.put("enable.auto.commit", false);
    consuming.put("auto.offset.reset", "earliest");
    consuming.remove(System.getenv().getOrDefault("WITHOUT", "").split("=")[0]);

    var bank = new Bank(System.getenv("BANK_URL"));
    try (var producer = new KafkaProducer<String, String>(producing);
        var consumer = new KafkaConsumer<String, String>(consuming)) {
      producer.initTransactions();
      consumer.subscribe(List.of(PREFIX + "payments"));

      while (true) {
        var records = consumer.poll(Duration.ofSeconds(1));
        if (records.isEmpty()) {
          continue;
        }

        producer.beginTransaction();
        for (var record : records) {
          for (var output : book(bank, Payment.parse(record.value()))) {
            producer.send(output).get();
          }
        }
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
      }
    }
  }

  private static List<ProducerRecord<String, String>> book(Bank bank, Payment payment) {
    if (bank.charge(payment, Long.parseLong(System.getenv("BANK_TIMEOUT")))) {
      return Booking.entries(payment, PREFIX + "ledger");
    }
    String again = payment.with(payment.attempt() + 1, 0).toJson();
    return List.of(new ProducerRecord<>(PREFIX + "failed", payment.account(), again));
  }
}

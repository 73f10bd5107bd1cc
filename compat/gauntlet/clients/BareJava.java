package payments;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's own client with only an address, a topic and a group. Its argument is send or worker. */
class BareJava {
  static final String BROKERS = System.getenv("BROKERS");
  static final String PAYMENTS = System.getenv("PREFIX") + "payments";
  static final String GROUP = System.getenv("PREFIX") + "billing";

  private static final Bank BANK = new Bank(System.getenv("BANK_URL"));

  public static void main(String[] args) throws InterruptedException {
    if (args[0].equals("send")) {
      send();
    } else {
      work();
    }
  }

  /** Sends each line of the input, and prints its outcome. */
  static void sendLines(Function<String, Future<?>> send) throws InterruptedException {
    try (var lines = new Scanner(System.in, UTF_8)) {
      while (lines.hasNextLine()) {
        try {
          send.apply(lines.nextLine()).get();
          System.out.println("stored");
        } catch (ExecutionException e) {
          System.out.println("failed " + e.getCause());
        }
      }
    }
  }

  static void charge(String value) {
    BANK.charge(Payment.parse(value), Long.parseLong(System.getenv("BANK_TIMEOUT")));
  }

  private static void send() throws InterruptedException {
    Map<String, Object> settings = Map.of("bootstrap.servers", BROKERS);
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(settings, text, text)) {
      sendLines(line -> producer.send(new ProducerRecord<>(PAYMENTS, line)));
    }
  }

  private static void work() {
    var terminated = new CompletableFuture<Void>();
    var closed = new CompletableFuture<Void>();
    Runnable awaitClose =
        () -> {
          terminated.complete(null);
          closed.join();
        };
    Runtime.getRuntime().addShutdownHook(new Thread(awaitClose));

    Map<String, Object> settings = Map.of("bootstrap.servers", BROKERS, "group.id", GROUP);
    var text = new StringDeserializer();
    try (var consumer = new KafkaConsumer<>(settings, text, text)) {
      consumer.subscribe(List.of(PAYMENTS));
      while (!terminated.isDone()) {
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> charge(record.value()));
      }
    } finally {
      closed.complete(null);
    }
  }
}

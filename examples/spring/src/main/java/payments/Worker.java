package payments;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.annotation.PostConstruct;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.stereotype.Component;

/** Books each payment in the ledger exactly once. It relies on {@link ExactlyOnce}. */
@Component
@Profile("worker")
class Worker {
  private static final Logger log = LoggerFactory.getLogger(Worker.class);

  private final KafkaTemplate<String, String> kafka;
  private final Booking booking;
  private final Names names;
  private final Map<String, Instant> unansweredSince = new ConcurrentHashMap<>(); // by message id

  @Value("${bank.timeout}")
  private long timeoutSeconds;

  @Value("${bank.patience}")
  private long patienceSeconds;

  Worker(KafkaTemplate<String, String> kafka, KafkaAdmin admin, Booking booking, Names names) {
    // Without a ledger these may be the queue's topics, whose payments are booked already.
    admin.describeTopics(names.ledger());

    this.kafka = kafka;
    this.booking = booking;
    this.names = names;
  }

  /** The first transaction aborts what the last run left open, which would hold this run up. */
  @PostConstruct
  void fenceLastRun() {
    kafka.executeInTransaction(transaction -> true);
  }

  /**
   * Spring commits what this sends together with the record's offset, or else calls it again.
   *
   * <p>Each record has its own transaction, whose timeout starts with the first send. So do the
   * slow work before that. Do not take batches: Spring commits all of one or nothing, and a slow
   * bank would abort the same batch again and again.
   */
  @KafkaListener(topics = "${names.payments}")
  void process(ConsumerRecord<String, byte[]> record) {
    for (var output : book(Objects.requireNonNullElse(record.value(), new byte[0]))) {
      kafka.send(output).join();
    }
  }

  private List<ProducerRecord<String, String>> book(byte[] value) {
    Payment payment;
    try {
      payment = Payment.parse(new String(value, UTF_8));
    } catch (InvalidException e) {
      log.warn("{}", e.getMessage());
      return List.of(new ProducerRecord<>(names.invalid(), copyOf(value)));
    }

    try {
      var outputs = booking.pay(payment, names.ledger(), timeoutSeconds);
      unansweredSince.remove(payment.messageId());
      return outputs;
    } catch (NoOutcomeException e) {
      log.warn("{} has no outcome: {}", payment.id(), e.getMessage());
      Instant since = unansweredSince.computeIfAbsent(payment.messageId(), id -> Instant.now());
      if (Instant.now().isBefore(since.plusSeconds(patienceSeconds))) {
        throw e;
      }

      // Let the payments behind it go on. It keeps its attempt, and so its key.
      Payment again = payment.with(payment.attempt(), payment.retry() + 1);
      return List.of(new ProducerRecord<>(names.unresolved(), payment.account(), again.toJson()));
    }
  }

  /** Takes only the start, since a copy that the node rejects would stop the worker. */
  private static String copyOf(byte[] value) {
    int length = Math.min(value.length, 100_000);
    String text = new String(value, 0, length, UTF_8);

    boolean garbled = text.indexOf(0xFFFD) >= 0;
    return garbled ? new String(value, 0, length, ISO_8859_1) : text; // which loses no byte
  }
}

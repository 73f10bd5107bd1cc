package payments;

import jakarta.annotation.PostConstruct;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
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

  Worker(KafkaTemplate<String, String> kafka, Booking booking, Names names) {
    this.kafka = kafka;
    this.booking = booking;
    this.names = names;
  }

  /** The first transaction aborts what the last run left open, which would hold this run up. */
  @PostConstruct
  void fenceLastRun() {
    kafka.executeInTransaction(transaction -> true);
  }

  /** Spring commits what this sends together with the group's progress, or else calls it again. */
  @KafkaListener(topics = "${names.payments}", batch = "true")
  void process(List<ConsumerRecord<String, String>> records) {
    for (var record : records) {
      for (var output : book(record.value())) {
        kafka.send(output).join();
      }
    }
  }

  private List<ProducerRecord<String, String>> book(String value) {
    Payment payment;
    try {
      payment = Payment.parse(value);
    } catch (InvalidException e) {
      log.warn("{}", e.getMessage());
      return List.of(new ProducerRecord<>(names.invalid(), value));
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
}

package payments;

import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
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
  private final Bank bank;
  private final Names names;

  Worker(KafkaTemplate<String, String> kafka, Bank bank, Names names) {
    this.kafka = kafka;
    this.bank = bank;
    this.names = names;
  }

  /** Spring commits what this sends together with the group's progress, or else calls it again. */
  @KafkaListener(topics = "${names.payments}", batch = "true")
  void process(List<ConsumerRecord<String, String>> records) {
    for (var record : records) {
      kafka.send(book(record));
    }
  }

  private ProducerRecord<String, String> book(ConsumerRecord<String, String> record) {
    Payment payment = null;
    try {
      payment = Payment.parse(record.value());
      bank.charge(payment);
      return new ProducerRecord<>(names.ledger(), record.key(), record.value());
    } catch (RejectedException e) {
      log.warn("{}", e.getMessage());
      String value = payment == null ? record.value() : payment.nextAttempt().toJson();
      return new ProducerRecord<>(names.failed(), record.key(), value);
    }
  }
}

package payments;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.InputStream;
import java.util.Scanner;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.stereotype.Component;

/** Sends payments with message ids, so that it is safe to send one twice. */
@Component
class Sender {
  private final KafkaTemplate<String, String> kafka;
  private final Names names;

  Sender(ProducerFactory<String, String> producers, Names names) {
    this.kafka = new KafkaTemplate<>(producers);
    this.kafka.setAllowNonTransactional(true); // one record needs no transaction
    this.names = names;
  }

  /** Returns once the payment is on disk, from this call or an earlier one. */
  void send(Payment payment) {
    // A repeat needs the same bytes, so add no time of sending.
    var record = new ProducerRecord<>(names.payments(), payment.account(), payment.toJson());
    record.headers().add("message-id", payment.messageId().getBytes(UTF_8));
    kafka.send(record).join();
  }

  /** Sends one JSON object a line, and reports whether all are stored. */
  boolean sendLines(InputStream input) {
    boolean stored = true;
    var lines = new Scanner(input, UTF_8);

    while (lines.hasNextLine()) {
      String line = lines.nextLine();
      try {
        Payment payment = Payment.parse(line);
        send(payment);
        System.out.println("stored " + payment.id());
      } catch (RuntimeException e) {
        System.out.println("failed " + line + ": " + NestedExceptionUtils.getMostSpecificCause(e));
        stored = false;
      }
    }
    return stored;
  }
}

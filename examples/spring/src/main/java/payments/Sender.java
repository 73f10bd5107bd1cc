package payments;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.stereotype.Component;

/** Sends payments with message ids, so that one may be sent twice in a day. */
@Component
class Sender {
  private final KafkaTemplate<String, String> kafka;
  private final KafkaAdmin admin;
  private final Names names;
  private volatile boolean topicExists;

  Sender(ProducerFactory<String, String> producers, KafkaAdmin admin, Names names) {
    this.kafka = new KafkaTemplate<>(producers);
    this.kafka.setAllowNonTransactional(true); // one record needs no transaction
    this.admin = admin;
    this.names = names;
  }

  /** Returns once the payment is on disk, from this call or an earlier one. */
  void send(Payment payment) {
    if (!topicExists) {
      admin.describeTopics(names.payments()); // the producer would create it, without message ids
      topicExists = true;
    }

    // A duplicate needs the same bytes, so add no time of sending.
    var record = new ProducerRecord<>(names.payments(), payment.account(), payment.toJson());
    record.headers().add("message-id", payment.messageId().getBytes(UTF_8));
    kafka.send(record).join();
  }

  /** Sends one JSON object a line, and reports whether all are stored. */
  boolean sendLines(InputStream input) throws IOException {
    var lines = new BufferedReader(new InputStreamReader(input, UTF_8));
    boolean stored = true;
    int number = 0;

    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      number++;
      String text = line.replaceFirst("^\\uFEFF", ""); // a byte order mark
      if (text.isBlank()) {
        continue;
      }

      try {
        Payment payment = Payment.parse(text);
        send(payment);
        System.out.println("stored " + payment.id());
      } catch (RuntimeException e) {
        Throwable cause = NestedExceptionUtils.getMostSpecificCause(e);
        System.out.println("failed line " + number + ": " + cause);
        stored = false;
      }
    }
    return stored;
  }
}

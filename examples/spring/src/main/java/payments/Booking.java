package payments;

import java.util.List;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.stereotype.Component;
import tools.jackson.databind.json.JsonMapper;

/**
 * Charges a payment at the bank, and says what to write. Put your own work here.
 *
 * <p>All of this can run twice for a payment. Only the outputs are stored once, so any other call
 * that you add needs an idempotency key, as the bank's has.
 */
@Component
class Booking {
  private static final Logger log = LoggerFactory.getLogger(Booking.class);

  /** A debit or a credit. */
  record Entry(String id, String account, long cents) {
    ProducerRecord<String, String> in(String ledger) {
      return new ProducerRecord<>(ledger, account, JsonMapper.shared().writeValueAsString(this));
    }
  }

  private final Bank bank;
  private final Names names;

  Booking(Bank bank, Names names) {
    this.bank = bank;
    this.names = names;
  }

  /** Returns a debit and a credit, or the next attempt of a declined payment. */
  List<ProducerRecord<String, String>> pay(Payment payment, String ledger, long timeoutSeconds) {
    if (!bank.charge(payment, timeoutSeconds)) {
      log.warn("the bank declined {}", payment.id());
      Payment again = payment.with(payment.attempt() + 1, 0);
      return List.of(new ProducerRecord<>(names.failed(), payment.account(), again.toJson()));
    }
    return entries(payment, ledger);
  }

  static List<ProducerRecord<String, String>> entries(Payment payment, String ledger) {
    return List.of(
        new Entry(payment.id(), payment.account(), -payment.cents()).in(ledger),
        new Entry(payment.id(), "shop", payment.cents()).in(ledger));
  }
}

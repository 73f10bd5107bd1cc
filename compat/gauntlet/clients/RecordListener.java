package payments;

import java.nio.charset.StandardCharsets;
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/**
 * A listener of single records, with or without the example's {@link ExactlyOnce}. Spring skips
 * records if a transaction times out after its last send, so this one calls the bank last.
 */
@EnableAutoConfiguration
@EnableConfigurationProperties(Names.class)
class RecordListener {
  private final KafkaTemplate<String, String> kafka;
  private final Bank bank;
  private final Names names;

  RecordListener(KafkaTemplate<String, String> kafka, Bank bank, Names names) {
    this.kafka = kafka;
    this.bank = bank;
    this.names = names;
  }

  @KafkaListener(topics = "${names.payments}")
  void process(byte[] value) {
    Payment payment = Payment.parse(new String(value, StandardCharsets.UTF_8));
    Booking.entries(payment, names.ledger()).forEach(entry -> kafka.send(entry).join());
    bank.charge(payment, Long.parseLong(System.getenv("BANK_TIMEOUT")));
  }

  public static void main(String[] args) {
    var application = new SpringApplication(RecordListener.class, Bank.class);
    if (!"stopContainerWhenFenced".equals(System.getenv("WITHOUT"))) {
      application.addPrimarySources(List.of(ExactlyOnce.class));
    }
    application.run(args);
  }
}

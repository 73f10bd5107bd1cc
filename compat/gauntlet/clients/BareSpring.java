package payments;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Spring Boot with only an address, a topic and a group. Its argument is send or worker. */
@EnableAutoConfiguration
class BareSpring {
  private final KafkaTemplate<String, String> kafka;

  BareSpring(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @KafkaListener(topics = "${PREFIX}payments", autoStartup = "${listens}")
  void process(String value) {
    BareJava.charge(value);
  }

  public static void main(String[] args) throws InterruptedException {
    boolean sends = args[0].equals("send");
    var context =
        SpringApplication.run(
            BareSpring.class,
            "--spring.config.name=none", // leaves out the example's settings
            "--spring.kafka.bootstrap-servers=" + BareJava.BROKERS,
            "--spring.kafka.consumer.group-id=" + BareJava.GROUP,
            "--listens=" + !sends);

    if (sends) {
      var kafka = context.getBean(BareSpring.class).kafka;
      BareJava.sendLines(line -> kafka.send(BareJava.PAYMENTS, line));
    }
  }
}

package payments;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.util.List;
import org.apache.kafka.common.InvalidRecordException;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.annotation.DirtiesContext.ClassMode;
import org.springframework.test.context.ActiveProfiles;
import org.springframework.test.context.DynamicPropertyRegistrar;

@SpringBootTest(properties = {"bank.url=", "bank.patience=1"}) // never a real bank
@ActiveProfiles({"worker", "queue"})
@DirtiesContext(classMode = ClassMode.AFTER_EACH_TEST_METHOD) // each test gets an empty broker
class PaymentsTest {
  @TestConfiguration(proxyBeanMethods = false)
  static class WithBroker {
    @Bean
    Broker broker() throws Exception {
      var broker = new Broker();
      broker.run("sh", "topics.sh", "queue");
      broker.run("sekali", "topic", "create", "ledger"); // only a test runs both kinds of workers
      return broker;
    }

    @Bean
    DynamicPropertyRegistrar address(Broker broker) {
      return properties -> properties.add("spring.kafka.bootstrap-servers", broker::address);
    }
  }

  @Autowired Broker broker;
  @Autowired Sender sender;

  @Test
  void duplicateIsBookedAndPaidOnce() throws Exception {
    var first = new Payment("p1", "ana", 1700, 0, 0);
    sender.send(first);
    sender.send(first);
    assertThatThrownBy(() -> sender.send(new Payment("p1", "ana", 9900, 0, 0)))
        .hasRootCauseInstanceOf(InvalidRecordException.class);
    sender.send(new Payment("p2", "ana", 500, 0, 0));

    for (String ledger : List.of("ledger", "paid")) {
      assertThat(broker.read(ledger, 4))
          .containsExactlyInAnyOrder(
              "{\"id\":\"p1\",\"account\":\"ana\",\"cents\":-1700}",
              "{\"id\":\"p1\",\"account\":\"shop\",\"cents\":1700}",
              "{\"id\":\"p2\",\"account\":\"ana\",\"cents\":-500}",
              "{\"id\":\"p2\",\"account\":\"shop\",\"cents\":500}");
    }
  }

  @Test
  void whatIsNotChargedIsSetAside() throws Exception {
    sender.send(new Payment("p1", "frozen", 300, 0, 0));
    sender.send(new Payment("p2", "silent", 400, 0, 0));

    // Both kinds of workers run in this test.
    assertThat(broker.read("failed", 2))
        .map(Payment::parse)
        .containsOnly(new Payment("p1", "frozen", 300, 1, 0));
    assertThat(broker.read("unresolved", 1))
        .map(Payment::parse)
        .containsExactly(new Payment("p2", "silent", 400, 0, 1));

    assertThat(broker.run("sh", "send-back.sh", "failed", "cat")).hasSize(2);
    assertThat(broker.run("sh", "send-back.sh", "failed", "cat")).isEmpty();
  }

  @Test
  void largeInvalidRecordStopsNothing() throws Exception {
    String latin1 = "head -c 400000 /dev/zero | LC_ALL=C tr '\\0' '\\374'";
    broker.run("sh", "-c", latin1 + " | sekali produce payments --raw -H message-id=x");

    assertThat(broker.read("invalid", 1)).containsExactly("ü".repeat(100_000));
  }

  @Test
  void replacedProducerKeepsItsId(@Autowired DefaultKafkaProducerFactory<?, ?> producers)
      throws Exception {
    producers.reset();
    producers.createProducer().close();

    assertThat(broker.run("sekali", "txn", "list"))
        .filteredOn(line -> line.contains("payouts-0-"))
        .hasSize(1);
  }

  @Test
  void senderTakesFileFromWindowsAndDropsNothing() throws Exception {
    var payment = new Payment("p1", "Müller", 1, 0, 0);
    String text = payment.toJson() + "\r\n\r\n";
    String marked = Character.toString(0xFEFF) + text;

    assertThat(sender.sendLines(new ByteArrayInputStream(text.getBytes(ISO_8859_1)))).isFalse();
    assertThat(sender.sendLines(new ByteArrayInputStream(marked.getBytes(UTF_8)))).isTrue();
    assertThat(broker.read("payments", 1)).map(Payment::parse).containsExactly(payment);

    for (String more : List.of("\"attempt\":\"1\"", "\"cents\":2", "\"currency\":\"JPY\"")) {
      String line = "{\"id\":\"p1\",\"account\":\"ana\",\"cents\":1," + more + "}";
      assertThatThrownBy(() -> Payment.parse(line)).isInstanceOf(InvalidException.class);
    }
  }
}

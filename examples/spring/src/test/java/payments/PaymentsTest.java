package payments;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.apache.kafka.common.InvalidRecordException;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.annotation.DirtiesContext.ClassMode;
import org.springframework.test.context.ActiveProfiles;
import org.springframework.test.context.DynamicPropertyRegistrar;

@SpringBootTest(properties = "bank.url=") // never a real bank
@ActiveProfiles({"worker", "queue"})
@DirtiesContext(classMode = ClassMode.AFTER_EACH_TEST_METHOD) // each test gets an empty broker
class PaymentsTest {
  @TestConfiguration(proxyBeanMethods = false)
  static class WithBroker {
    @Bean
    Broker broker() throws Exception {
      var broker = new Broker();
      broker.run("sh", "topics.sh");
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
  void repeatedPaymentIsBookedAndPaidOnce() throws Exception {
    var first = new Payment("p1", "ana", 1700, 0);
    sender.send(first);
    sender.send(first);
    assertThatThrownBy(() -> sender.send(new Payment("p1", "ana", 9900, 0)))
        .hasRootCauseInstanceOf(InvalidRecordException.class);

    var second = new Payment("p2", "ana", 500, 0);
    sender.send(second);

    assertThat(broker.read("ledger", 2)).map(Payment::parse).containsExactly(first, second);
    assertThat(broker.read("paid", 2)).map(Payment::parse).containsExactlyInAnyOrder(first, second);
  }

  @Test
  void declinedPaymentIsSetAsideAndCanBeSentBack() throws Exception {
    var payment = new Payment("p1", "frozen", 300, 0);
    sender.send(payment);
    assertThat(broker.read("dlq.payouts", 1)).map(Payment::parse).containsExactly(payment);

    var declined = Payment.parse(broker.read("failed", 1).get(0));
    var corrected = new Payment(declined.id(), "ana", declined.cents(), declined.attempt());
    sender.send(corrected);

    assertThat(broker.read("ledger", 1)).map(Payment::parse).containsExactly(corrected);
  }
}

package payments;

import java.util.Map;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.config.ContainerCustomizer;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.util.backoff.FixedBackOff;

/** Keeps a transactional listener from skipping records. Copy this file into your project. */
@Configuration(proxyBeanMethods = false)
class ExactlyOnce {
  /**
   * An instance with the same transactional id fences this producer. By default Spring takes that
   * for a rebalance and reads on, past the records that were aborted.
   */
  @Bean
  ContainerCustomizer<Object, Object, ConcurrentMessageListenerContainer<Object, Object>>
      stopWhenFenced() {
    return container -> container.getContainerProperties().setStopContainerWhenFenced(true);
  }

  /** A new start resumes at the committed offsets. */
  @EventListener
  void restartWhenFenced(ConsumerStoppedEvent event) {
    if (event.getReason() == ConsumerStoppedEvent.Reason.FENCED) {
      event.getSource(MessageListenerContainer.class).start();
    }
  }

  /** By default a listener of single records skips one that fails ten times, as in an outage. */
  @Bean
  AfterRollbackProcessor<Object, Object> retryWithoutEnd() {
    var eachSecond = new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS);
    var processor = new DefaultAfterRollbackProcessor<Object, Object>(eachSecond);
    processor.setClassifications(Map.of(), true); // whatever the exception
    return processor;
  }
}

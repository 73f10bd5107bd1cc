package payments;

import java.util.BitSet;
import org.springframework.boot.kafka.autoconfigure.DefaultKafkaProducerFactoryCustomizer;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.TransactionIdSuffixStrategy;
import org.springframework.stereotype.Component;

/**
 * Gives a producer the transactional id of the one that it replaces. Spring would count on, and a
 * restart, which begins at 0, would have to wait for the timeout of the last run's transaction.
 */
@Component
class StableIds implements TransactionIdSuffixStrategy, DefaultKafkaProducerFactoryCustomizer {
  private final BitSet taken = new BitSet();

  @Override
  public void customize(DefaultKafkaProducerFactory<?, ?> producers) {
    producers.setTransactionIdSuffixStrategy(this);
  }

  @Override
  public synchronized String acquireSuffix(String prefix) {
    int lowest = taken.nextClearBit(0);
    taken.set(lowest);
    return String.valueOf(lowest);
  }

  @Override
  public synchronized void releaseSuffix(String prefix, String suffix) {
    taken.clear(Integer.parseInt(suffix));
  }
}

package payments;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.annotation.Profile;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.stereotype.Component;

/** Pays each payment as a job of a queue, and stores its outputs exactly once. */
@Component
@Profile("queue")
class QueueWorker {
  private static final Logger log = LoggerFactory.getLogger(QueueWorker.class);

  /** A job renews its lock and has no open transaction, so it can wait long for the bank. */
  private static final long BANK_SECONDS = 60;

  /** The work for one delivery, which its receipt names. */
  private record Job(
      Map<TopicPartition, OffsetAndMetadata> receipt,
      Future<List<ProducerRecord<String, String>>> outputs) {}

  private final KafkaTemplate<String, String> kafka;
  private final Booking booking;
  private final Names names;
  private final Map<String, Object> settings;
  private final Thread thread = new Thread(this::run, "queue-worker");
  private volatile boolean stopping;
  private Job job;

  QueueWorker(KafkaTemplate<String, String> kafka, KafkaAdmin admin, Booking booking, Names names)
      throws ExecutionException, InterruptedException {
    this.kafka = kafka;
    this.booking = booking;
    this.names = names;
    requireQueue(admin);

    settings = new HashMap<>(admin.getConfigurationProperties()); // addresses, timeouts and login
    settings.put("group.id", names.queue());
    settings.put("share.acknowledgement.mode", "explicit");
    // Take one at a time. By default a poll locks whole batches, whose locks run out as they wait.
    settings.put("share.acquire.mode", "record_limit");
    settings.put("max.poll.records", 1);
  }

  /** The consumer would create a queue by itself, which has no dead letters. */
  private void requireQueue(KafkaAdmin kafkaAdmin) throws ExecutionException, InterruptedException {
    var queue = new ConfigResource(ConfigResource.Type.GROUP, names.queue());
    try (var admin = Admin.create(kafkaAdmin.getConfigurationProperties())) {
      var config = admin.describeConfigs(List.of(queue)).all().get().get(queue);
      var deadLetters = config.get("errors.deadletterqueue.topic.name").value();
      if (deadLetters == null || deadLetters.isEmpty()) {
        throw new IllegalStateException("create the queue first, with: ./topics.sh queue");
      }
    }
  }

  @EventListener(ApplicationReadyEvent.class)
  void start() {
    thread.start();
  }

  @EventListener(ContextClosedEvent.class)
  void stop() throws InterruptedException {
    stopping = true;
    thread.join();
  }

  private void run() {
    var text = new StringDeserializer();
    try (var consumer = new KafkaShareConsumer<>(settings, text, text)) {
      consumer.subscribe(List.of(names.payments()));
      while (!stopping) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          int lockMillis = consumer.acquisitionLockTimeoutMs().orElse(15_000);
          consumer.acknowledge(record, work(record, lockMillis / 3));
        }
      }
    } catch (InterruptedException | RuntimeException e) {
      log.error("the worker cannot go on", e);
      new Thread(() -> System.exit(1)).start(); // the exit waits for this thread
    }
  }

  /** Starts the record's job unless it runs already, and waits a while for it. */
  private AcknowledgeType work(ConsumerRecord<String, String> record, int waitMillis)
      throws InterruptedException {
    var partition = new TopicPartition(record.topic(), record.partition());
    var delivery = record.offset() + ":" + record.deliveryCount().orElseThrow();
    var receipt = Map.of(partition, new OffsetAndMetadata(0, delivery));
    if (job == null || !job.receipt().equals(receipt)) {
      job = new Job(receipt, CompletableFuture.supplyAsync(() -> pay(record.value())));
    }

    try {
      commit(job.outputs().get(waitMillis, MILLISECONDS));
    } catch (TimeoutException stillRunning) {
      return AcknowledgeType.RENEW; // the next poll returns this record again
    } catch (ExecutionException | RuntimeException e) {
      log.warn("the job failed: {}", e.toString());
      if (e.getCause() instanceof InvalidException) {
        return AcknowledgeType.REJECT; // it gets a dead letter
      }
    }

    // A job that has failed comes again after the queue's backoff, with the same key.
    return AcknowledgeType.RELEASE; // also after a commit: only the transaction may accept
  }

  /** A decline is an output too, because a redrive would only get it again. */
  private List<ProducerRecord<String, String>> pay(String value) {
    return booking.pay(Payment.parse(value), names.paid(), BANK_SECONDS);
  }

  /** Stores the outputs and accepts the record together. It fails if the lock is lost. */
  @SuppressWarnings("removal") // Kafka plans to drop this constructor; HTTP is the lasting way
  private void commit(List<ProducerRecord<String, String>> outputs) {
    var queue = new ConsumerGroupMetadata(names.queue(), 1, "sekali.share", Optional.empty());
    kafka.executeInTransaction(
        transaction -> {
          outputs.forEach(output -> transaction.send(output).join());
          transaction.sendOffsetsToTransaction(job.receipt(), queue);
          return true;
        });
  }
}

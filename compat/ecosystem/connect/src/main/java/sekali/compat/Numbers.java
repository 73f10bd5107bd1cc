package sekali.compat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** A source whose tasks each count from 0 without end: the key is the task, the value the number. */
public final class Numbers extends SourceConnector {
    private String topic;

    @Override public String version() { return "1"; }

    @Override public void start(Map<String, String> settings) { topic = settings.get("topic"); }

    @Override public void stop() {}

    @Override public Class<? extends Task> taskClass() { return Counter.class; }

    @Override public List<Map<String, String>> taskConfigs(int tasks) {
        return IntStream.range(0, tasks).mapToObj(i -> Map.of("topic", topic, "stream", Integer.toString(i))).toList();
    }

    @Override public ConfigDef config() {
        return new ConfigDef().define("topic", ConfigDef.Type.STRING, ConfigDef.Importance.HIGH, "Where to write.");
    }

    @Override public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> settings) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    /** Resumes after the number that Connect has committed for its stream. */
    public static final class Counter extends SourceTask {
        private String topic;
        private String stream;
        private long next;

        @Override public String version() { return "1"; }

        @Override public void start(Map<String, String> settings) {
            topic = settings.get("topic");
            stream = settings.get("stream");
            Map<String, Object> committed = context.offsetStorageReader().offset(Map.of("stream", stream));
            next = committed == null ? 0 : ((Number) committed.get("number")).longValue() + 1;
        }

        @Override public void stop() {}

        @Override public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(20);
            List<SourceRecord> records = new ArrayList<>();
            for (long end = next + 20; next < end; next++) {
                records.add(new SourceRecord(Map.of("stream", stream), Map.of("number", next), topic, null,
                    Schema.STRING_SCHEMA, stream, Schema.STRING_SCHEMA, Long.toString(next)));
            }
            return records;
        }
    }
}

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Java's producer for clients.go, which describes the arguments and the lines. */
public class Probe {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        for (int i = 1; i < args.length; i++) {
            var pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words ->
            producer.send(new ProducerRecord<>(args[0], Integer.valueOf(words[1]), null, new byte[100]),
                (stored, error) -> System.out.println(words[0] + (error == null ? "" : " " + error))));
    }
}

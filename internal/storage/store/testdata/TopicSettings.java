import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints what Apache Kafka's LogConfig says of each topic setting and of a range of values. From this directory, after
 * compat/kafka/libraries.sh:
 *
 * <pre>java -cp '../../../../compat/kafka/target/lib/*' TopicSettings.java > kafka-topic-settings.tsv</pre>
 */
public class TopicSettings {
    static final List<String> NUMBERS = List.of("-9223372036854775808", "-2147483649", "-2147483648", "-131073",
        "-131072", "-3", "-2", "-1", "0", "1", "3", "4", "9", "10", "13", "14", "17", "18", "22", "23", "1023", "1024",
        "1048575", "1048576", "2147483639", "2147483640", "2147483647", "2147483648", "9223372036854775807",
        "9223372036854775808", "+5", " 5 ", "05", "-0", "5.0", "5e3", "5L", "0x5", "5_0", "", "x");
    static final List<String> DOUBLES = List.of("0", "1", "0.5", ".5", "1.", "+0.5", "-0.0", "5e-1", "5E-1", "0.5f",
        "0.5F", "0.5d", "1D", "0x1p-1", " 0.5 ", "1e-400", "-0.1", "1.1", "Infinity", "0,5", "0_1", "0.5dd", "d", "", "x");
    static final List<String> BOOLEANS = List.of("true", "false", "TRUE", "False", " true ", "1", "yes", "");
    static final List<String> STRINGS = List.of("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd", " lz4 ",
        "LZ4", "none", "CreateTime", "LogAppendTime", "createtime", "");
    static final List<String> LISTS = List.of("", " ", ",", "delete", "compact", "compact,delete", " delete , compact ",
        "delete,delete", "delete,", ",delete", "Delete", "[compact,delete]", "compact delete", "none", "*", " * ", "*,",
        "*,*", "*,0:1", "0:1", "0:1,1:2", "0:1, 0:1", "0:1,", "0:1,,1:1", "99999999999:1", "-1:1", "+1:1", "0:", "0",
        "0:1:2", "0 : 1");

    public static void main(String[] args) {
        System.out.println("# Written by TopicSettings.java from Apache Kafka's LogConfig.");
        System.out.println("# name, type, default, accepted values, rejected values; each value ends with '|'");
        for (ConfigDef.ConfigKey key : new TreeMap<>(LogConfig.configKeys()).values()) {
            List<String> values = switch (key.type) {
                case INT, LONG -> NUMBERS;
                case DOUBLE -> DOUBLES;
                case BOOLEAN -> BOOLEANS;
                case LIST -> LISTS;
                default -> STRINGS;
            };
            StringBuilder accepted = new StringBuilder(), rejected = new StringBuilder();
            for (String value : values) {
                try {
                    LogConfig.validate(Map.of(key.name, value));
                    accepted.append(value).append('|');
                } catch (RuntimeException e) {
                    rejected.append(value).append('|');
                }
            }
            String def = Objects.requireNonNullElse(ConfigDef.convertToString(key.defaultValue, key.type), "");
            System.out.println(String.join("\t", key.name, key.type.name(), def, accepted, rejected));
        }
    }
}

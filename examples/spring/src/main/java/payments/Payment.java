package payments;

import java.util.Objects;
import java.util.Set;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A payment, as it is in a file and in a record.
 *
 * @param attempt how often the bank has declined it
 * @param retry how often this attempt has been set aside without an outcome
 */
record Payment(String id, String account, long cents, long attempt, long retry) {
  private static final Set<String> FIELDS = Set.of("id", "account", "cents", "attempt", "retry");
  private static final long MOST_TRIES = 1_000_000; // leaves room to count on
  private static final JsonMapper JSON =
      JsonMapper.builder().enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION).build();

  Payment {
    if (id == null || !id.matches("[!-~]{1,200}")) { // fits into an HTTP header and a message id
      throw new InvalidException("id must be 1 to 200 ASCII characters, without spaces");
    }
    if (account == null || !account.matches("[^\\p{Cs}\\x{FFFD}]{1,200}")) {
      throw new InvalidException("account must be 1 to 200 characters, none of them garbled");
    }
    if (cents <= 0 || attempt < 0 || retry < 0) {
      throw new InvalidException("cents must be above 0, and attempt and retry not below");
    }
  }

  /** Rejects a field that this lacks, because to drop a currency would change the payment. */
  static Payment parse(String value) {
    String text = Objects.toString(value, "");
    if (text.contains("\uFFFD") || text.contains("\0")) { // what a decoder makes of other bytes
      throw new InvalidException("the text is not UTF-8");
    }

    try {
      JsonNode fields = JSON.readTree(text);
      for (String name : fields.propertyNames()) {
        if (!FIELDS.contains(name)) {
          throw new InvalidException("unknown field " + name);
        }
      }

      if (Math.max(whole(fields, "attempt"), whole(fields, "retry")) > MOST_TRIES) {
        throw new InvalidException("attempt and retry must not be above " + MOST_TRIES);
      }

      return new Payment(
          fields.path("id").stringValue(null),
          fields.path("account").stringValue(null),
          whole(fields, "cents"),
          whole(fields, "attempt"),
          whole(fields, "retry"));
    } catch (JacksonException e) {
      throw new InvalidException("this is no payment: " + e.getOriginalMessage());
    }
  }

  /** Returns 0 for a missing field. */
  private static long whole(JsonNode fields, String name) {
    JsonNode number = fields.path(name);
    if (!number.isMissingNode() && !number.isIntegralNumber()) {
      throw new InvalidException(name + " must be a whole number");
    }
    return number.isMissingNode() ? 0 : number.longValue();
  }

  /** Changes only after a decline, since the bank charges each new key. */
  String bankKey() {
    return id + "/" + attempt;
  }

  /** The same for an accidental duplicate, but new when the payment is sent back. */
  String messageId() {
    return bankKey() + "/" + retry;
  }

  Payment with(long attempt, long retry) {
    return new Payment(id, account, cents, attempt, retry);
  }

  String toJson() {
    return JSON.writeValueAsString(this);
  }
}

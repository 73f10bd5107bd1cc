package payments;

import java.util.Objects;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A payment. Its attempt says how often it has been declined. */
record Payment(String id, String account, long cents, int attempt) {
  Payment {
    // The id must fit into an HTTP header and a message id.
    if (id == null || !id.matches("[!-~]{1,200}") || account == null) {
      throw new RejectedException("a payment needs an ASCII id and an account");
    }
  }

  static Payment parse(String value) {
    try {
      JsonNode fields = JsonMapper.shared().readTree(Objects.toString(value, ""));
      return new Payment(
          fields.required("id").stringValue(),
          fields.required("account").stringValue(),
          fields.required("cents").longValue(),
          fields.path("attempt").intValue(0));
    } catch (JacksonException e) {
      throw new RejectedException("this is no payment: " + e.getOriginalMessage());
    }
  }

  /** The same for an accidental repeat, but new when a declined payment is sent back. */
  String messageId() {
    return id + "/" + attempt;
  }

  Payment nextAttempt() {
    return new Payment(id, account, cents, attempt + 1);
  }

  String toJson() {
    return JsonMapper.shared().writeValueAsString(this);
  }
}

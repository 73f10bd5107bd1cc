package payments;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.stereotype.Component;

/** The bank that charges payments. It must repeat its first response for a key. */
@Component
class Bank {
  private static final Logger log = LoggerFactory.getLogger(Bank.class);

  private final HttpClient http = HttpClient.newHttpClient();
  private final String url;

  Bank(@Value("${bank.url:}") String url) {
    this.url = url;
  }

  /** Returns false if the bank declines, and throws {@link NoOutcomeException} if in doubt. */
  boolean charge(Payment payment, long timeoutSeconds) {
    if (url.isEmpty()) { // a stand-in
      log.warn("BANK_URL is not set, so nobody is charged for {}", payment.id());
      if (payment.account().equals("silent")) {
        throw new NoOutcomeException("the bank does not respond");
      }
      return !payment.account().equals("frozen");
    }

    int status = post(payment, timeoutSeconds);
    if (status >= 300 && status != 402) {
      throw new NoOutcomeException("the bank responded " + status);
    }
    return status != 402;
  }

  private int post(Payment payment, long timeoutSeconds) {
    // The bank rejects a known key with another body.
    String body = payment.with(payment.attempt(), 0).toJson();
    var request =
        HttpRequest.newBuilder(URI.create(url))
            .header("Content-Type", "application/json")
            .header("Idempotency-Key", payment.bankKey())
            .POST(BodyPublishers.ofString(body))
            .build();

    // The request's own timeout would not cover the response's body.
    var call = http.sendAsync(request, BodyHandlers.discarding());
    try {
      return call.copy().orTimeout(timeoutSeconds, SECONDS).join().statusCode();
    } catch (CompletionException e) {
      call.cancel(true);
      throw new NoOutcomeException(e.getCause().toString());
    }
  }
}

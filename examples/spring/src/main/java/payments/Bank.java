package payments;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.stereotype.Component;

/** The bank that charges payments. Put your own work here. */
@Component
class Bank {
  private final HttpClient http = HttpClient.newHttpClient();
  private final String url;

  Bank(@Value("${bank.url:}") String url) {
    this.url = url;
  }

  /** Calls the bank. A crash repeats the call, so the bank must charge once for each key. */
  void charge(Payment payment) {
    boolean approved = url.isEmpty() ? !payment.account().equals("frozen") : post(payment);
    if (!approved) {
      throw new RejectedException("the bank declined " + payment.id());
    }
  }

  private boolean post(Payment payment) {
    var request =
        HttpRequest.newBuilder(URI.create(url))
            .header("Content-Type", "application/json")
            .header("Idempotency-Key", payment.id())
            .timeout(Duration.ofMinutes(1))
            .POST(BodyPublishers.ofString(payment.toJson()))
            .build();

    int status = http.sendAsync(request, BodyHandlers.discarding()).join().statusCode();
    if (status >= 300 && status != 402) {
      throw new IllegalStateException("the bank responded " + status);
    }
    return status != 402;
  }
}

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;

/** The three calls of prepared transactions for one transactional id, over sekali's HTTP API (docs/http.md). */
final class PreparedTransactions {
  /** The token is null unless an earlier instance left a prepared transaction. */
  record Recovered(String claim, String token) {}

  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final ObjectMapper json = new ObjectMapper();
  private final String base;

  PreparedTransactions(String url, String transactionalId) {
    String id = URLEncoder.encode(transactionalId, StandardCharsets.UTF_8).replace("+", "%20");
    base = url + "/v1/transactions/" + id + "/";
  }

  Recovered recover() throws IOException, InterruptedException {
    JsonNode response = call("recover", Map.of());
    return new Recovered(response.get("claim").textValue(), response.get("token").textValue());
  }

  String prepare(String claim) throws IOException, InterruptedException {
    return call("prepare", Map.of("claim", claim)).get("token").textValue();
  }

  void complete(String token, boolean commit) throws IOException, InterruptedException {
    call("complete", Map.of("token", token, "commit", commit));
  }

  private JsonNode call(String name, Map<String, ?> body) throws IOException, InterruptedException {
    HttpRequest request = HttpRequest.newBuilder(URI.create(base + name))
        .timeout(TIMEOUT)
        .header("Content-Type", "application/json")
        .POST(HttpRequest.BodyPublishers.ofByteArray(json.writeValueAsBytes(body)))
        .build();
    HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() != 200) {
      throw new IOException(name + ": " + response.body());
    }
    return json.readTree(response.body());
  }
}

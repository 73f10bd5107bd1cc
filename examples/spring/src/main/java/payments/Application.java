package payments;

import java.io.IOException;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationPropertiesScan;

/** A payment service. Its profile says what it does: send, worker or queue. */
@SpringBootApplication(proxyBeanMethods = false)
@ConfigurationPropertiesScan
public class Application {
  /** Runs until it is stopped, or with the profile send until its input ends. */
  public static void main(String[] args) throws IOException {
    var context = SpringApplication.run(Application.class, args);

    if (context.getEnvironment().matchesProfiles("send")) {
      boolean stored = context.getBean(Sender.class).sendLines(System.in);
      System.exit(stored ? 0 : 1);
    }
  }
}

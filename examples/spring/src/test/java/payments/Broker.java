package payments;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.springframework.util.FileSystemUtils;

/** A real broker on a free port. It needs sekali on the PATH; copy this file into your project. */
final class Broker implements AutoCloseable {
  private final Path dir = Files.createTempDirectory("sekali");
  private final Process node;
  private final String address;

  Broker() throws IOException {
    node =
        new ProcessBuilder(
                "sekali", "serve", "--data=" + dir.resolve("data"), "--listen=127.0.0.1:0",
                "--admin=none", "--set=sekali.log.level=warn",
                "--set=group.initial.rebalance.delay.ms=0")
            .redirectError(Redirect.INHERIT)
            .start();
    Runtime.getRuntime().addShutdownHook(new Thread(node::destroy));

    String line = String.valueOf(node.inputReader().readLine());
    var ready = Pattern.compile("is ready on (\\S+)").matcher(line);
    if (!ready.find()) {
      throw new IOException("sekali did not start");
    }
    address = ready.group(1);
  }

  String address() {
    return address;
  }

  /** Runs a command, such as sekali topic create orders, and returns the lines that it prints. */
  List<String> run(String... command) throws IOException, InterruptedException {
    Path output = Files.createTempFile(dir, "output", null);
    var builder = new ProcessBuilder(command).redirectOutput(output.toFile());
    builder.environment().put("SEKALI_BOOTSTRAP", address);
    builder.environment().put("BROKERS", address);

    Process process = builder.redirectError(Redirect.INHERIT).start();
    if (!process.waitFor(1, TimeUnit.MINUTES) || process.exitValue() != 0) {
      process.destroy();
      throw new IOException("failed or timed out: " + String.join(" ", command));
    }
    return Files.readAllLines(output);
  }

  /** Waits for so many committed records, and returns the values of all that there are. */
  List<String> read(String topic, int atLeast) throws IOException, InterruptedException {
    if (atLeast > 0) {
      run("sekali", "consume", topic, "--count=" + atLeast);
    }
    return run("sekali", "consume", topic, "--exit-at-end");
  }

  @Override
  public void close() throws IOException {
    node.destroy();
    node.onExit().join();
    FileSystemUtils.deleteRecursively(dir);
  }
}

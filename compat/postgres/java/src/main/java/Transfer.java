import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Books transfers in a PostgreSQL table and in a topic, both or neither, with the stock producer and JDBC
 * (docs/prepared-transactions.md). An instance that starts later fences this one, in the database and at the broker.
 *
 * <p>After any error it exits with 1 and must be started again: the start settles whatever was left in doubt.
 */
public final class Transfer {
  private static final String ID = "transfers";
  private static final String TOPIC = "ledger";
  private static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));

  private final PreparedTransactions broker = new PreparedTransactions(System.getenv("SEKALI_URL"), ID);
  private Connection db;
  private KafkaProducer<String, String> producer;
  private String claim; // fences at the broker
  private long generation; // fences in the database

  public static void main(String[] args) {
    if (args.length != 1) {
      System.err.println("usage: DATABASE_URL=... SEKALI_BOOTSTRAP=... SEKALI_URL=... java Transfer LAST-TRANSFER");
      System.exit(2);
    }
    try {
      Transfer program = new Transfer();
      for (int n = program.start(), last = Integer.parseInt(args[0]); n <= last; n++) {
        program.book(n);
      }
    } catch (Exception e) {
      e.printStackTrace();
      System.exit(1); // the database rolls back; the next start ends the producer's transaction
    }
    System.exit(0);
  }

  /** Settles what an earlier instance left behind, and returns the number of the first transfer to book. */
  private int start() throws Exception {
    db = connect(URI.create(System.getenv("DATABASE_URL")));
    try (Statement sql = db.createStatement()) {
      sql.execute("set synchronous_commit = on"); // the database's commit is the decision, so it must be durable
    }

    // 1. Fence the earlier producer. A prepared transaction is kept.
    PreparedTransactions.Recovered kept = broker.recover();
    claim = kept.claim();
    step("recovered");

    // 2. Fence the earlier instance in the database. Unlike a SELECT, this waits for a commit that is under way.
    String stored;
    try (PreparedStatement sql = statement("""
        insert into sekali_txn (id, generation) values (?, 1)
        on conflict (id) do update set generation = sekali_txn.generation + 1
        returning generation, token""", ID); ResultSet row = sql.executeQuery()) {
      row.next();
      generation = row.getLong(1);
      stored = row.getString(2);
    }
    step("fenced");

    // 3. Follow the database's decision. Name the kept token, never the stored one.
    if (kept.token() != null) {
      broker.complete(kept.token(), kept.token().equals(stored));
    }
    step("completed");

    // 4. Only now initialise the producer, and read any input.
    producer = new KafkaProducer<>(
        Map.of("bootstrap.servers", System.getenv("SEKALI_BOOTSTRAP"), "transactional.id", ID, "max.block.ms", "20000"),
        new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    step("initialised");
    try (PreparedStatement sql = statement("select coalesce(max(id), 0) + 1 from transfers");
        ResultSet row = sql.executeQuery()) {
      row.next();
      return row.getInt(1);
    }
  }

  /** Writes one transfer as a row, and as a debit and a credit in the topic. */
  private void book(int n) throws Exception {
    int payer = n % 7;
    int payee = (n + 3) % 7;
    long cents = 100L * n;
    String reference = UUID.randomUUID().toString();

    db.setAutoCommit(false);
    producer.beginTransaction();
    update("insert into transfers values (?, ?, ?, ?, ?)", n, payer, payee, cents, reference);
    step("inserted");

    List<Future<RecordMetadata>> sends = List.of(send(n, payer, -cents, reference), send(n, payee, cents, reference));
    producer.flush();
    for (Future<RecordMetadata> send : sends) {
      send.get(); // prepare cannot know of a send that failed, and flush does not throw
    }
    step("sent");

    String token = broker.prepare(claim);
    step("prepared");

    if (update("update sekali_txn set token = ? where id = ? and generation = ?", token, ID, generation) != 1) {
      throw new IllegalStateException("another instance has taken over");
    }
    step("stored");

    db.commit();
    step("decided");

    producer.commitTransaction();
    step("committed");
  }

  private Future<RecordMetadata> send(int n, int account, long cents, String reference) {
    String value = n + " " + account + " " + cents + " " + reference;
    return producer.send(new ProducerRecord<>(TOPIC, Integer.toString(account), value));
  }

  /** Takes a URL of the form postgres://USER:PASSWORD@HOST:PORT/DATABASE?OPTIONS. */
  private static Connection connect(URI url) throws SQLException {
    String[] login = url.getUserInfo().split(":", 2);
    return DriverManager.getConnection(url.toString().replaceFirst("^[^@]*@", "jdbc:postgresql://"), login[0], login[1]);
  }

  private PreparedStatement statement(String text, Object... values) throws SQLException {
    PreparedStatement sql = db.prepareStatement(text);
    for (int i = 0; i < values.length; i++) {
      sql.setObject(i + 1, values[i]);
    }
    return sql;
  }

  private int update(String text, Object... values) throws SQLException {
    try (PreparedStatement sql = statement(text, values)) {
      return sql.executeUpdate();
    }
  }

  /** Prints the step that is done. With TRANSFER_STEPWISE set it then waits for a line, so that ../check can act. */
  private static void step(String name) throws IOException {
    System.out.println(name);
    if (System.getenv("TRANSFER_STEPWISE") != null) {
      INPUT.readLine(); // at the end of the input the program runs on
    }
  }
}

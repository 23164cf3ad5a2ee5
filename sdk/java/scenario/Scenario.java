package scenario;

import static latticedb.TxOptions.DEFAULT;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import latticedb.Client;
import latticedb.Consistency;
import latticedb.Isolation;
import latticedb.NodeStatus;
import latticedb.Options;
import latticedb.OutcomeUnknownException;
import latticedb.TxOptions;

/** The shared scenario. test/sdk/scenario.ts describes its output. */
public final class Scenario {
  private static final AtomicInteger ids = new AtomicInteger();
  private static volatile boolean stop;
  private static Client db;

  private static int update(Connection tx, String sql, int value) throws SQLException {
    try (PreparedStatement statement = tx.prepareStatement(sql)) {
      statement.setInt(1, value);
      return statement.executeUpdate();
    }
  }

  private static void work() {
    for (; !stop; LockSupport.parkNanos(50_000_000)) {
      int n = ids.incrementAndGet();
      try {
        db.transaction(
            DEFAULT.withIsolation(Isolation.SERIALIZABLE),
            tx -> {
              update(tx, "update account set balance = balance - 1 where id = ?", n % 100);
              update(tx, "update account set balance = balance + 1 where id = ?", 100 + n % 7);
              return update(tx, "insert into ledger values (?)", n);
            });
        System.out.println("committed " + n);
      } catch (OutcomeUnknownException error) {
        System.out.println("unknown " + n);
      } catch (SQLException error) {
        System.out.println("failed " + n + " " + error);
      }
      String line = "nodes";
      for (NodeStatus node : db.nodes()) {
        String breaker = node.breaker().name().toLowerCase(Locale.ROOT).replace('_', '-');
        line += " " + node.address() + "," + breaker + "," + node.requests();
      }
      System.out.println(line);
    }
  }

  private static void show(String label, TxOptions options, String sql, Object... values)
      throws SQLException {
    System.out.println(label + " " + db.query(options, r -> r.getString(1), sql, values).get(0));
  }

  /** Takes a JDBC URL. */
  public static void main(String[] args) throws Exception {
    db = new Client(args[0], new Options(10, 30, Duration.ofMillis(500), Duration.ofMillis(200)));
    List<List<?>> rows = new ArrayList<>();
    for (int i = 0; i < 107; i++) {
      rows.add(Arrays.asList(i, 0, i == 0 ? null : "a\t\"b\",\\N\n'é"));
    }
    db.bulkInsert(DEFAULT, "public.account", List.of("id", "balance", "Note"), rows);
    show("level", DEFAULT.withConsistency(Consistency.ONE), "show lattice.consistency");
    show("default", DEFAULT, "show lattice.consistency");
    String count = "select count(*) from pg_prepared_statements where strpos(statement, ?) > 0";
    show("prepared", DEFAULT, count, "strpos");
    try {
      db.transaction(
          DEFAULT,
          tx -> {
            try {
              return update(tx, "select 1 / ?", 0);
            } catch (SQLException swallowed) {
              return 0;
            }
          });
    } catch (SQLException error) {
      System.out.println("swallowed error");
    }
    System.out.println("ready");
    List<Thread> workers = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      workers.add(new Thread(Scenario::work));
      workers.get(i).start();
    }
    System.in.readAllBytes();
    stop = true;
    for (Thread worker : workers) {
      worker.join();
    }
    db.close();
  }
}

package latticedb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import org.postgresql.copy.CopyIn;
import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;
import org.postgresql.util.PSQLException;
import org.postgresql.util.ServerErrorMessage;

/** A thread-safe LatticeDB client: node discovery, load balancing and safe retries over JDBC. */
public final class Client implements AutoCloseable {
  // Serialization failure, deadlock, unavailable partition, node not ready: the server rolled back.
  private static final Set<String> NO_EFFECT = Set.of("40001", "40P01", "08006", "57P03");

  private final Cluster cluster;
  private final Semaphore slots;
  private final int retries;

  /** An attempt's result. An error had no effect, unless it has the token of a lost commit. */
  private record Outcome<T>(T value, SQLException retryable, String token) {
    Outcome(T value, SQLException retryable) {
      this(value, retryable, "");
    }
  }

  /** Reaches one of the hosts of a JDBC URL and discovers the other nodes. */
  public Client(String url, Options options) throws SQLException {
    cluster = new Cluster(url, options);
    slots = new Semaphore(options.maxConnections(), true);
    retries = options.retries();
    try {
      run(TxOptions.DEFAULT.asReadOnly(), _ -> null, 0);
    } catch (SQLException error) {
      cluster.close();
      throw error;
    }
  }

  /** Runs the body and commits. It runs again after a failure that had no effect. */
  public <T> T transaction(TxOptions options, SqlFunction<Connection, T> body) throws SQLException {
    return run(options, body, retries);
  }

  /** Maps the rows of a query. It runs read-only, so it is retried after any lost connection. */
  public <T> List<T> query(
      TxOptions options, SqlFunction<ResultSet, T> mapper, String sql, Object... values)
      throws SQLException {
    SqlFunction<PreparedStatement, List<T>> collect =
        statement -> {
          List<T> all = new ArrayList<>();
          for (ResultSet rows = statement.executeQuery(); rows.next(); ) {
            all.add(mapper.apply(rows));
          }
          return all;
        };
    return transaction(options.asReadOnly(), prepared(sql, values, collect));
  }

  /** Runs one statement in a transaction and returns its row count. */
  public long execute(TxOptions options, String sql, Object... values) throws SQLException {
    return transaction(options, prepared(sql, values, PreparedStatement::executeLargeUpdate));
  }

  /**
   * Inserts rows with COPY in one transaction. The table is "name" or "schema.name", unquoted. A
   * value is null, a byte array, or an object whose string form is valid for its column.
   */
  public long bulkInsert(
      TxOptions options, String table, List<String> columns, Collection<? extends List<?>> rows)
      throws SQLException {
    String sql =
        "COPY %s (%s) FROM STDIN (FORMAT csv)"
            .formatted(quoted(Arrays.asList(table.split("\\.")), "."), quoted(columns, ","));
    return transaction(
        options,
        tx -> {
          // The pool rolls back only connections on which it has seen a statement.
          send(tx, "SELECT");
          CopyIn copy = tx.unwrap(BaseConnection.class).getCopyAPI().copyIn(sql);
          try {
            for (List<?> row : rows) {
              byte[] line = (quoted(row, ",") + "\n").getBytes(UTF_8);
              copy.writeToCopy(line, 0, line.length);
            }
            return copy.endCopy();
          } catch (RuntimeException error) {
            copy.cancelCopy();
            throw error;
          }
        });
  }

  /** Returns the known nodes and the state of their circuit breakers. */
  public List<NodeStatus> nodes() {
    return cluster.balancer.status();
  }

  @Override
  public void close() {
    cluster.close();
  }

  private <T> T run(TxOptions options, SqlFunction<Connection, T> body, int limit)
      throws SQLException {
    try {
      for (int attempt = 0; ; attempt++) {
        Outcome<T> outcome;
        slots.acquire();
        try {
          outcome = attempt(options, body);
        } finally {
          slots.release();
        }
        if (outcome.retryable == null || hasCommitted(outcome)) {
          return outcome.value;
        }
        if (attempt >= limit) {
          throw outcome.retryable;
        }
        long longest = Math.min(1000, 10L << Math.min(attempt, 7));
        Thread.sleep(ThreadLocalRandom.current().nextLong(longest / 2, longest));
      }
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
      throw new SQLException("the call was interrupted and had no effect", "57014", error);
    }
  }

  /** Asks any node about a lost commit. After false the transaction can never commit. */
  private boolean hasCommitted(Outcome<?> outcome) throws OutcomeUnknownException {
    if (outcome.token.isEmpty()) {
      return false;
    }
    String sql = "select pg_catalog.lattice_commit_outcome(?)";
    try {
      return query(TxOptions.DEFAULT, row -> row.getBoolean(1), sql, outcome.token).getFirst();
    } catch (SQLException error) {
      outcome.retryable.addSuppressed(error);
      throw new OutcomeUnknownException(outcome.retryable);
    }
  }

  private static void send(Connection tx, String sql) throws SQLException {
    try (Statement statement = tx.createStatement()) {
      statement.execute(sql);
    }
  }

  private <T> Outcome<T> attempt(TxOptions options, SqlFunction<Connection, T> body)
      throws SQLException {
    Cluster.Lease lease;
    try {
      lease = cluster.acquire();
    } catch (SQLTransientConnectionException error) {
      return new Outcome<>(null, error);
    }
    Connection tx = lease.connection();
    BaseConnection driver = tx.unwrap(BaseConnection.class);
    boolean committing = false;
    boolean failed = false;
    T value = null;
    String token = "";
    try {
      cluster.discover(lease);
      String statements = options.statements();
      if (!statements.isEmpty()) {
        send(tx, statements);
      }
      value = body.apply(tx);
      if (driver.getTransactionState() == TransactionState.FAILED) {
        throw new SQLException("rolled back: a statement of the transaction had failed", "25P02");
      }
      committing = !options.readOnly() && !tx.isClosed();
      token = Objects.requireNonNullElse(driver.getParameterStatus("lattice.commit_token"), "");
      tx.commit();
      return new Outcome<>(value, null);
    } catch (SQLException error) {
      String code = Objects.requireNonNullElse(error.getSQLState(), "");
      // The pool closes a connection on 08006, even if the server sent it for a partition.
      boolean lost = !sessionSurvived(error) && (driver.isClosed() || code.matches("(08|57P).*"));
      failed = lost || code.equals("57P03");
      if (code.equals("40003") || (lost && committing)) {
        if (committing && !token.isEmpty()) {
          return new Outcome<>(value, error, token);
        }
        throw new OutcomeUnknownException(error);
      }
      if (lost || NO_EFFECT.contains(code)) {
        return new Outcome<>(null, error);
      }
      throw error;
    } finally {
      cluster.release(lease, failed);
    }
  }

  private static boolean sessionSurvived(SQLException error) {
    ServerErrorMessage sent = error instanceof PSQLException e ? e.getServerErrorMessage() : null;
    return sent != null && "ERROR".equals(sent.getSeverity());
  }

  private static <T> SqlFunction<Connection, T> prepared(
      String sql, Object[] values, SqlFunction<PreparedStatement, T> run) {
    return tx -> {
      try (PreparedStatement statement = tx.prepareStatement(sql)) {
        for (int i = 0; i < values.length; i++) {
          statement.setObject(i + 1, values[i]);
        }
        return run.apply(statement);
      }
    };
  }

  /** Identifiers and CSV fields are quoted alike. An unquoted empty field is NULL. */
  private static String quoted(List<?> values, String separator) {
    return values.stream()
        .map(v -> v instanceof byte[] bytes ? "\\x" + HexFormat.of().formatHex(bytes) : v)
        .map(v -> v == null ? "" : '"' + v.toString().replace("\"", "\"\"") + '"')
        .collect(joining(separator));
  }
}

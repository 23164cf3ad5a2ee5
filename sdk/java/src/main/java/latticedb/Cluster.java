package latticedb;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import com.zaxxer.hikari.pool.HikariPool;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.SQLTransientConnectionException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import latticedb.Balancer.Node;

/** Connection pools and discovery. */
final class Cluster {
  private static final Pattern URL = Pattern.compile("jdbc:postgresql://([^/]+)(/.*)");

  // Loopback addresses count only if the client reached this node by one. Through a tunnel they
  // name other servers.
  private static final String MEMBERS =
      "select sql_address, liveness = 'alive' and state in ('write', 'read')"
          + " from pg_catalog.lattice_nodes where liveness <> 'left' and sql_address is not null"
          + " and (sql_address !~ '^(127\\.|localhost:|\\[::1?\\]|0\\.0\\.0\\.0:)'"
          + " or replace(?, 'localhost:', '127.0.0.1:')"
          + " in (select sql_address from pg_catalog.lattice_nodes))";

  record Lease(Node node, Connection connection) {}

  final Balancer balancer;
  private final Options options;
  private final String path;
  private final Properties properties = new Properties();
  private volatile long nextRefreshNanos = System.nanoTime();
  private volatile boolean closed;

  Cluster(String url, Options options) {
    Matcher parts = URL.matcher(url);
    if (!parts.matches()) {
      throw new IllegalArgumentException("write the URL as jdbc:postgresql://host:port/database");
    }
    List<String> seeds =
        Arrays.stream(parts.group(1).split(","))
            .map(host -> host.matches(".*:\\d+") ? host : host + ":7432")
            .toList();
    this.options = options;
    path = parts.group(2);
    balancer = new Balancer(seeds, options.breakerCooldown());
    // The URL's parameters override these.
    properties.putAll(
        Map.of(
            "user", "lattice",
            "connectTimeout", "5",
            "loginTimeout", "10",
            "prepareThreshold", "1",
            "tcpKeepAlive", "true"));
  }

  /** Tries each usable node once. */
  Lease acquire() throws SQLException {
    List<Node> tried = new ArrayList<>();
    SQLException cause = null;
    for (Node node; !closed && (node = balancer.pick(tried)) != null; tried.add(node)) {
      try {
        Connection connection = take(node, pool(node));
        node.inUse.add(connection);
        return new Lease(node, connection);
      } catch (SQLException error) {
        balancer.release(node, true);
        cause = error;
      }
    }
    if (closed) {
      throw new SQLNonTransientException("the client is closed", "08003");
    }
    String why = cause == null ? "all circuit breakers are open" : cause.getMessage();
    throw new SQLTransientConnectionException("no node is available: " + why, "08001", cause);
  }

  private Connection take(Node node, HikariDataSource pool) throws SQLException {
    for (long left = pool.getConnectionTimeout(); ; left -= Health.INTERVAL_MILLIS) {
      try {
        return ((HikariPool) pool.getHikariPoolMXBean()).getConnection(Health.INTERVAL_MILLIS);
      } catch (SQLTransientConnectionException timeout) {
        if (left <= 0 || closed || balancer.hasLeft(node)) {
          throw timeout;
        }
      }
    }
  }

  private HikariDataSource pool(Node node) throws SQLException {
    if (node.pool != null && node.failures == 0) {
      return node.pool;
    }
    String url = "jdbc:postgresql://" + node.address + path;
    Properties accepted = probe(url);
    synchronized (node) {
      if (closed) {
        throw new SQLNonTransientException("the client is closed", "08003");
      }
      if (node.pool == null) {
        HikariConfig config = new HikariConfig();
        config.setJdbcUrl(url);
        config.setDataSourceProperties(accepted);
        config.setAutoCommit(false);
        config.setMinimumIdle(0);
        config.setMaximumPoolSize(options.maxConnections());
        config.setConnectionTimeout(5000);
        config.setValidationTimeout(1000);
        config.setInitializationFailTimeout(-1);
        node.pool = new HikariDataSource(config);
      }
      return node.pool;
    }
  }

  /**
   * Connects once, because a pool reports a refused connection only as a timeout. Returns the
   * properties that the server accepts: a pooler such as PgBouncer rejects the option for tokens.
   */
  private Properties probe(String url) throws SQLException {
    Properties withTokens = new Properties();
    withTokens.putAll(properties);
    withTokens.put("options", "-c lattice.commit_tokens=on");
    try {
      DriverManager.getConnection(url, withTokens).close();
      return withTokens;
    } catch (SQLException error) {
      if (!"08P01".equals(error.getSQLState())) {
        throw error;
      }
    }
    DriverManager.getConnection(url, properties).close();
    return properties;
  }

  /** Refreshes the node list if that is due. Without the view, the known nodes stay. */
  void discover(Lease lease) throws SQLException {
    long now = System.nanoTime();
    if (options.refreshInterval().isZero() || now - nextRefreshNanos < 0) {
      return;
    }
    nextRefreshNanos = now + options.refreshInterval().toNanos();
    Map<String, Boolean> members = new HashMap<>();
    try (PreparedStatement statement = lease.connection.prepareStatement(MEMBERS)) {
      statement.setString(1, lease.node.address);
      ResultSet rows = statement.executeQuery();
      while (rows.next()) {
        members.put(rows.getString(1), rows.getBoolean(2));
      }
    } catch (SQLException error) {
      if (lease.connection.isClosed()) {
        throw error;
      }
    }
    lease.connection.rollback();
    if (!members.isEmpty()) {
      balancer.update(members).forEach(Node::close);
    }
  }

  /** Returns the connection to its pool, which rolls back an open transaction. */
  void release(Lease lease, boolean failed) {
    try {
      lease.connection.close();
    } catch (SQLException error) {
      failed = true;
    }
    lease.node.inUse.remove(lease.connection);
    if (failed && !closed) {
      lease.node.pool.getHikariPoolMXBean().softEvictConnections();
    }
    balancer.release(lease.node, failed);
  }

  void close() {
    closed = true;
    balancer.all().forEach(Node::close);
  }
}

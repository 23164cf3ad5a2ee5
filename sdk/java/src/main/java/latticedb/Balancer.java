package latticedb;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import latticedb.NodeStatus.Breaker;
import org.postgresql.core.BaseConnection;

/** Least-requests load balancing, with a circuit breaker for each node. */
final class Balancer {
  private static final int FAILURES_TO_OPEN = 3;
  private static final int MAX_DOUBLINGS = 5;
  private static final long IDLE_NANOS = Duration.ofSeconds(5).toNanos();

  static final class Node {
    final String address;
    final Health health = new Health();
    final Set<Connection> inUse = ConcurrentHashMap.newKeySet();
    volatile HikariDataSource pool;
    volatile int failures;
    private final boolean seed;
    private boolean serving = true;
    private int active;
    private long requests;
    private long lastPick;
    private long openUntilNanos;

    private Node(String address, boolean seed) {
      this.address = address;
      this.seed = seed;
    }

    private Breaker breaker() {
      if (failures < FAILURES_TO_OPEN) {
        return Breaker.CLOSED;
      }
      return System.nanoTime() - openUntilNanos < 0 ? Breaker.OPEN : Breaker.HALF_OPEN;
    }

    private boolean admits() {
      return breaker() == Breaker.CLOSED || (breaker() == Breaker.HALF_OPEN && active == 0);
    }

    synchronized void close() {
      if (pool != null) {
        pool.close();
      }
    }
  }

  private final Map<String, Node> nodes = new LinkedHashMap<>();
  private final long cooldownNanos;
  private long picks;
  private long lastUseNanos;

  Balancer(List<String> seeds, Duration cooldown) {
    seeds.forEach(address -> nodes.put(address, new Node(address, true)));
    cooldownNanos = cooldown.toNanos();
  }

  /** Reserves a serving node, or else a seed. Returns null if there is none. */
  synchronized Node pick(List<Node> tried) {
    lastUseNanos = System.nanoTime();
    if (nodes.size() > 1) {
      nodes.values().forEach(node -> node.health.watch(node.address, () -> checked(node)));
    }
    Node best =
        nodes.values().stream()
            .filter(node -> (node.serving || node.seed) && node.admits() && !tried.contains(node))
            .min(preference())
            .orElse(null);
    if (best != null) {
      best.lastPick = ++picks;
      best.active++;
    }
    return best;
  }

  private Comparator<Node> preference() {
    long nearest = nodes.values().stream().mapToLong(n -> n.health.quickestNanos).min().orElse(0);
    return Comparator.<Node, Boolean>comparing(node -> node.health.isUnavailable())
        .thenComparing(node -> node.health.isShedding())
        .thenComparing(node -> !node.serving)
        .thenComparing(node -> node.health.isFar(nearest))
        .thenComparingInt(node -> node.active)
        .thenComparingLong(node -> node.lastPick);
  }

  /** Returns whether the node is silent or unavailable, and another is well. */
  synchronized boolean hasLeft(Node node) {
    return node.health.isUnavailable() && nodes.values().stream().anyMatch(n -> n.health.isWell());
  }

  /** Acts on a health check, and returns whether the checks go on. */
  private boolean checked(Node node) {
    for (Connection connection : hasLeft(node) ? node.inUse : Set.<Connection>of()) {
      try {
        connection.unwrap(BaseConnection.class).abort(Runnable::run);
      } catch (SQLException closed) {
        node.inUse.remove(connection);
      }
    }
    synchronized (this) {
      boolean isBusy = nodes.values().stream().anyMatch(n -> n.active > 0);
      return nodes.containsValue(node) && (isBusy || System.nanoTime() - lastUseNanos < IDLE_NANOS);
    }
  }

  synchronized void release(Node node, boolean failed) {
    node.active--;
    if (!failed) {
      node.failures = 0;
      node.requests++;
    } else if (node.breaker() != Breaker.OPEN) {
      int doublings = Math.clamp(++node.failures - FAILURES_TO_OPEN, 0, MAX_DOUBLINGS);
      node.openUntilNanos = System.nanoTime() + (cooldownNanos << doublings);
    }
  }

  /** Adopts the cluster's addresses and whether each serves. Returns the dropped nodes. */
  synchronized List<Node> update(Map<String, Boolean> members) {
    members.keySet().forEach(address -> nodes.putIfAbsent(address, new Node(address, false)));
    nodes.values().forEach(node -> node.serving = members.getOrDefault(node.address, false));
    List<Node> gone =
        nodes.values().stream()
            .filter(node -> !node.seed && node.active == 0 && !members.containsKey(node.address))
            .toList();
    nodes.values().removeAll(gone);
    return gone;
  }

  synchronized List<Node> all() {
    return List.copyOf(nodes.values());
  }

  synchronized List<NodeStatus> status() {
    return nodes.values().stream()
        .map(node -> new NodeStatus(node.address, node.breaker(), node.requests))
        .toList();
  }
}

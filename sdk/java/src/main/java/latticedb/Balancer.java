package latticedb;

import com.zaxxer.hikari.HikariDataSource;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import latticedb.NodeStatus.Breaker;

/** Least-requests load balancing, with a circuit breaker for each node. */
final class Balancer {
  private static final int FAILURES_TO_OPEN = 3;
  private static final int MAX_DOUBLINGS = 5;
  private static final Comparator<Node> PREFERENCE =
      Comparator.<Node, Boolean>comparing(node -> !node.serving)
          .thenComparingInt(node -> node.active)
          .thenComparingLong(node -> node.lastPick);

  static final class Node {
    final String address;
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

  Balancer(List<String> seeds, Duration cooldown) {
    seeds.forEach(address -> nodes.put(address, new Node(address, true)));
    cooldownNanos = cooldown.toNanos();
  }

  /** Reserves a serving node, or else a seed. Returns null if there is none. */
  synchronized Node pick(List<Node> tried) {
    Node best =
        nodes.values().stream()
            .filter(node -> (node.serving || node.seed) && node.admits() && !tried.contains(node))
            .min(PREFERENCE)
            .orElse(null);
    if (best != null) {
      best.lastPick = ++picks;
      best.active++;
    }
    return best;
  }

  synchronized void release(Node node, boolean failed) {
    node.active--;
    if (!failed) {
      node.failures = 0;
      node.requests++;
    } else if (node.breaker() != Breaker.OPEN) {
      int doublings = Math.min(Math.max(0, ++node.failures - FAILURES_TO_OPEN), MAX_DOUBLINGS);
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

package latticedb;

import java.time.Duration;

/**
 * The options of a {@link Client}.
 *
 * @param maxConnections connections in use at once
 * @param retries repeats of a call
 * @param refreshInterval time between reads of the node list; zero uses only the seeds
 * @param breakerCooldown how long a breaker first stays open
 */
public record Options(
    int maxConnections, int retries, Duration refreshInterval, Duration breakerCooldown) {
  public static final Options DEFAULT =
      new Options(10, 10, Duration.ofSeconds(5), Duration.ofSeconds(1));

  /** Rejects an empty pool. */
  public Options {
    if (maxConnections < 1) {
      throw new IllegalArgumentException("maxConnections must be at least 1");
    }
  }
}

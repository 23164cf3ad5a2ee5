package latticedb;

/** A known node, its circuit breaker and the number of attempts that it has completed. */
public record NodeStatus(String address, Breaker breaker, long requests) {
  /** An open breaker admits no request, and a half-open one admits one at a time. */
  public enum Breaker {
    CLOSED,
    OPEN,
    HALF_OPEN
  }
}

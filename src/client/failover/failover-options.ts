/** The public options of failover. This file imports nothing, so that the package's declarations need no server types. */
export interface FailoverOptions {
  /** How long after the loss of its connection a session goes on looking for a node. Default 10,000. */
  readonly timeoutMs?: number
}

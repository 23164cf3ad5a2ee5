/**
 * A message broker as a set of replayable logs. Stream tables need no more of it than at-least-once delivery: they detect
 * duplicates, gaps and reordering themselves.
 *
 * Every method may reject with a `DbError` whose text holds no credentials: connection_failure, invalid_password or
 * insufficient_privilege. Nothing retries or buffers without bound. After a failure the caller closes the broker and
 * connects again.
 */
export interface Broker {
  /**
   * Opens a topic and creates it if it is absent. The name, such as "changes", is lower-case letters; the broker prefixes
   * it with the group from its URL. `retentionMs` applies only to a topic that this call creates.
   */
  topic(name: string, retentionMs: number): Promise<Topic>
  /** Rejects all pending calls and releases all sockets and timers. Never rejects. */
  close(): Promise<void>
}

/** One totally ordered log, which every subscriber reads in full. */
export interface Topic {
  /** The largest message that `publish` accepts. */
  readonly maxMessageBytes: number
  /** Appends the messages in order and resolves once the broker has acknowledged all. It stays pending under back-pressure. */
  publish(messages: readonly Uint8Array[]): Promise<void>
  /**
   * Reads the messages after an offset, from the oldest retained one ('first'), or those published from now on ('next').
   * An offset outside the retained log, as after a purge, means 'first'.
   */
  subscribe(after: number | 'first' | 'next'): Promise<Subscription>
}

export interface Subscription {
  /** Waits for at least one message. One call at a time. A subscription buffers a few megabytes at most, at any lag. */
  next(): Promise<BrokerMessage[]>
  /** Rejects a pending `next`. */
  close(): void
}

export interface BrokerMessage {
  /** Increases along the topic, with gaps. */
  readonly offset: number
  readonly bytes: Uint8Array
}

/** Connects to the broker of one URL. */
export interface BrokerConnector {
  /** The URL without credentials, for views and logs. */
  readonly address: string
  connect(): Promise<Broker>
}

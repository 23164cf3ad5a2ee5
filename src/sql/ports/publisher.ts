/** A logical replication connection to a PostgreSQL server. The wire layer implements it. */

export type TextRow = readonly (string | null)[]

/** One call at a time, except `send` and `close`. Errors are the server's, or connection_failure. */
export interface PublisherConnection {
  /** Runs SQL or a replication command, and returns the rows of all its statements. */
  query(text: string): Promise<TextRow[]>
  /** Starts a COPY TO STDOUT or START_REPLICATION. */
  startCopy(text: string): Promise<void>
  /**
   * Waits for CopyData messages, and visits those that have arrived. Returns false at the end of the stream.
   * The buffer is valid during the visit.
   */
  readCopy(visit: (buffer: Buffer, start: number, end: number) => void): Promise<boolean>
  /** Sends one CopyData message. */
  send(bytes: Uint8Array): void
  /** A waiting call fails. */
  close(): void
}

/** @param connection a URI, or libpq's keyword=value pairs */
export type ConnectPublisher = (connection: string) => Promise<PublisherConnection>

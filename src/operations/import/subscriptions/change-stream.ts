/** A running START_REPLICATION: decoded messages in, status updates out. */
import { DbError, knobs } from '../../../base/index.ts'
import type { Io } from '../../../io/index.ts'
import { repeat, waitAtMost } from '../../../io/timers.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import { microsTo2000 } from '../../../sql/session/type-context.ts'
import { quoted, releaseSlot } from './publisher-queries.ts'
import { StreamDecoder, type StreamMessage, statusUpdate } from './replication-stream.ts'
import { type Lsn, parseLsn, type SubscriptionRecord } from './subscription-records.ts'

/** The publisher answers each status update, so this much silence means that it is unreachable. */
const silenceMs = 60_000

/** Yields batches of messages without end. `stored` returns the position up to which the publisher may discard its log. */
export async function* changeStream(
  { tasks, clock }: Io,
  publisher: PublisherConnection,
  { slot, publications }: SubscriptionRecord,
  from: Lsn,
  stored: () => Lsn,
): AsyncGenerator<StreamMessage[]> {
  const names = publications.map(quoted).join().replaceAll("'", "''")
  const start = `START_REPLICATION SLOT "${slot}" LOGICAL ${from} (proto_version '1', publication_names '${names}')`
  await publisher.startCopy(start).catch(async (error: unknown) => {
    if (error instanceof DbError && error.code === 'object_in_use') await releaseSlot(publisher, slot!)
    throw error
  })
  const confirm = (): void => publisher.send(statusUpdate(parseLsn(stored()), clock.wallMicros() - microsTo2000))
  const timer = repeat(tasks, knobs.subscriptionStatusMs, confirm)
  const decoder = new StreamDecoder()
  try {
    for (confirm(); ; ) {
      const messages: StreamMessage[] = []
      const reading = publisher.readCopy((buffer, start, end) => {
        const message = decoder.decode(buffer.subarray(start, end))
        if (message !== undefined) messages.push(message)
      })
      if (!(await waitAtMost(tasks, silenceMs, reading))) {
        reading.catch(() => {})
        throw new DbError('connection_failure', 'the publisher stopped sending')
      }
      yield messages
    }
  } finally {
    timer.cancel()
  }
}

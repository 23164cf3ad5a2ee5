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

interface StreamRequest {
  readonly slot: string
  readonly from: Lsn
  readonly pluginOptions: string
  /** Returns the position up to which the publisher may discard its log. */
  readonly stored: () => Lsn
}

/** Follows a slot of pgoutput. */
export function changeStream(
  io: Io,
  publisher: PublisherConnection,
  { slot, publications }: SubscriptionRecord,
  from: Lsn,
  stored: () => Lsn,
): AsyncGenerator<StreamMessage[]> {
  const names = publications.map(quoted).join().replaceAll("'", "''")
  const pluginOptions = `proto_version '1', publication_names '${names}'`
  const decoder = new StreamDecoder()
  return slotStream(io, publisher, { slot: slot!, from, pluginOptions, stored }, (bytes) => decoder.decode(bytes))
}

/** Yields batches of messages without end. */
export async function* slotStream<Message>(
  { tasks, clock }: Io,
  publisher: PublisherConnection,
  { slot, from, pluginOptions, stored }: StreamRequest,
  decode: (bytes: Buffer) => Message | undefined,
): AsyncGenerator<Message[]> {
  const start = `START_REPLICATION SLOT "${slot}" LOGICAL ${from} (${pluginOptions})`
  await publisher.startCopy(start).catch(async (error: unknown) => {
    if (error instanceof DbError && error.code === 'object_in_use') await releaseSlot(publisher, slot)
    throw error
  })
  const confirm = (): void => publisher.send(statusUpdate(parseLsn(stored()), clock.wallMicros() - microsTo2000))
  const timer = repeat(tasks, knobs.subscriptionStatusMs, confirm)
  try {
    for (confirm(); ;) {
      const messages: Message[] = []
      const reading = publisher.readCopy((buffer, start, end) => {
        const message = decode(buffer.subarray(start, end))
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

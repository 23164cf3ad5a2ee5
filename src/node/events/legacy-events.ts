/**
 * Detects event stores of placement 1, which shared SQL's log stream. Their writes carry the log index as timestamp.
 *
 * Not here: moving them (event-migration.ts, loaded only when there are any).
 */
import { DbError, logStreams } from '../../base/index.ts'
import { WriteSetReader } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import { type Engine, visitAll } from '../../storage/index.ts'

export interface LegacySpace {
  /** `events/NAME` or `views/NAME`. */
  readonly name: string
  /** The engine key that maps the name to the number. */
  readonly key: Uint8Array
  readonly number: number
}

export function isLegacyEventWrite(payload: Uint8Array, index: number): boolean {
  return new WriteSetReader(payload).timestamp === index
}

export async function findLegacySpaces(io: Io, engine: Engine): Promise<LegacySpace[]> {
  const spaces: LegacySpace[] = []
  try {
    for (const kind of ['events', 'views']) {
      const span = { start: Buffer.from(`\0${kind}/`), end: Buffer.from(`\0${kind}0`) }
      // A snapshot at a log index is older than every SQL row.
      await visitAll(engine.cursor(span, engine.applied(logStreams.node)), (bytes, value) => {
        const key = Buffer.from(bytes)
        spaces.push({ name: key.toString('utf8', 1), key, number: Buffer.from(value).readUInt32BE() })
      })
    }
  } catch (error) {
    // One damaged SSTable must not make the rest of the directory unreadable.
    if (!(error instanceof DbError) || error.code !== 'data_corrupted') throw error
    io.log.error('storage-corrupted', { during: 'start', error: error.message, detail: error.detail })
  }
  return spaces
}

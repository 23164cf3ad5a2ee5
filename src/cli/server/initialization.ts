/**
 * The initialization script: SQL that the first node of a new database runs once, before it serves clients. The demo's
 * sample data is such a script.
 *
 *   DIR/INITIALIZED   "done", or "partial" while a script of several transactions runs
 */
import { fileURLToPath } from 'node:url'
import { DbError, storageIds } from '../../base/index.ts'
import { type Io, readText } from '../../io/index.ts'
import type { OpenedDatabase } from '../../node/index.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { replaceFile } from '../../storage/replace-file.ts'
import { readScript } from '../shell/script-text.ts'
import { keywordsOf, StatementSplitter } from '../shell/splitter.ts'

export const sampleFile = fileURLToPath(new URL('./data/chinook.sql', import.meta.url))

/** The statements that a transaction block rejects. */
const runsAlone =
  /^\s*((create|drop)\s+(database|subscription)|alter\s+system|vacuum|discard\s+all|((create|drop)\s+(unique\s+)?index|reindex|alter\s+table)\b.*\bconcurrently)\b/is
const commits = /;\s*(commit|end)\b/i

/** Returns the `prepare` option of a node. */
export function initialization(
  io: Io,
  file: string | undefined,
): (opened: OpenedDatabase, directory?: string) => Promise<void> {
  return async (opened, directory) => {
    if (file === undefined) return
    const database = opened.database as Database
    const marker = directory && `${directory}/INITIALIZED`
    const mark = async (state: string) => marker && replaceFile(io, io.disk, marker, Buffer.from(`${state}\n`))
    const isMarked = marker && (await io.disk.list(directory)).includes('INITIALIZED')
    const state = isMarked && (await readText(io, marker)).trim()
    if (state === 'done') return
    if (isEmpty(database)) {
      let script = ''
      for await (const lines of readScript(file)) script += lines
      const steps = stepsOf(script)
      if (steps.some(({ alone }) => alone) || commits.test(keywordsOf(script))) await mark('partial')
      await run(database, file, steps)
    } else if (state === 'partial') {
      throw new DbError('config_file_error', `an earlier start ran only a part of the initialization script ${file}`, {
        hint: `Start with an empty data directory to run it again, or delete ${marker} to keep the database as it is.`,
      })
    } else io.log.info('initialization-skipped', { file, reason: 'the database is not empty' })
    await mark('done')
  }
}

/** Restored directories and those of earlier releases have no marker, and a crash may precede it. */
function isEmpty(database: Database): boolean {
  return [...database.catalogs().values()].every((catalog) =>
    [
      catalog.databases(),
      catalog.roles(),
      catalog.schemas(),
      catalog.relations(),
      catalog.types(),
      catalog.functions(),
    ].every((objects) => [...objects].every(({ oid }) => oid < storageIds.firstUser)),
  )
}

interface Step {
  readonly text: string
  /** Whether it runs outside a transaction block. */
  readonly alone: boolean
}

/** Divides a script into as few transactions as it allows. */
function stepsOf(script: string): Step[] {
  const splitter = new StatementSplitter()
  splitter.feed(`${script}\n`)
  const steps: Step[] = []
  for (let piece = splitter.take() ?? splitter.finish(); piece; piece = splitter.take() ?? splitter.finish()) {
    const alone = runsAlone.test(keywordsOf(piece.text))
    const before = !alone && steps.at(-1)?.alone === false ? `${steps.pop()!.text}\n;` : ''
    steps.push({ text: before + (piece.kind === 'command' ? piece.before : '') + piece.text, alone })
  }
  // The original text gives errors their line numbers.
  return steps.some(({ alone }) => alone) ? steps : [{ text: script, alone: false }]
}

async function run(database: Database, file: string, steps: readonly Step[]): Promise<void> {
  const { EmbeddedChannel } = await import('../../client/connection/embedded-channel.ts')
  const { formatError } = await import('../shell/error-text.ts')
  const { io } = database
  const began = io.clock.monotonicMicros()
  const channel = new EmbeddedChannel(io, database, 'lattice', 'lattice', 'init')
  try {
    for (const { text, alone } of steps)
      for (const part of alone ? [text] : ['begin', text, 'commit'])
        await channel.script(part).catch((error: unknown) => {
          if (!(error instanceof DbError)) throw error
          const detail = formatError(error, text).trimEnd()
          throw new DbError('config_file_error', `the initialization script ${file} failed`, { detail, cause: error })
        })
  } finally {
    await channel.close()
  }
  io.log.info('initialized', { file, millis: Math.round((io.clock.monotonicMicros() - began) / 1000) })
}

/** A log that also keeps its lines from level info up, whatever level the destination prints. */
import type { LogLine } from '../machine.ts'
import type { Log, LogFields } from '../ports.ts'
import type { LogHistory } from './log-history.ts'
import { wallMs } from './real-timers.ts'

const maxFieldLength = 2000

export class RetainingLog implements Log {
  readonly #destination: Log
  readonly #lines: LogHistory
  readonly #fields: LogFields

  constructor(destination: Log, lines: LogHistory, fields: LogFields = {}) {
    this.#destination = destination
    this.#lines = lines
    this.#fields = fields
  }

  debug(event: string, fields?: LogFields): void {
    this.#destination.debug(event, fields)
  }

  info(event: string, fields?: LogFields): void {
    this.#write('info', event, fields)
  }

  warn(event: string, fields?: LogFields): void {
    this.#write('warn', event, fields)
  }

  error(event: string, fields?: LogFields): void {
    this.#write('error', event, fields)
  }

  child(fields: LogFields): Log {
    return new RetainingLog(this.#destination.child(fields), this.#lines, { ...this.#fields, ...fields })
  }

  #write(level: LogLine['level'], event: string, given: LogFields | undefined): void {
    this.#destination[level](event, given)
    const fields: Record<string, LogLine['fields'][string]> = {}
    for (const [name, value] of Object.entries({ ...this.#fields, ...given }))
      if (value !== undefined) fields[name] = scalarOf(value)
    this.#lines.add({ wallMicros: wallMs() * 1000, level, event, fields })
  }
}

function scalarOf(value: unknown): LogLine['fields'][string] {
  if (value === null || typeof value === 'number' || typeof value === 'boolean') return value
  if (typeof value !== 'object' || value instanceof Error) return String(value).slice(0, maxFieldLength)
  try {
    return JSON.stringify(value).slice(0, maxFieldLength)
  } catch {
    return '[not serializable]'
  }
}

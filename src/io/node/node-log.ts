/**
 * Structured log: JSON lines on standard error, written by pino.
 *
 * Not here: metrics, audit.
 */
import { createRequire } from 'node:module'
import type { Logger, pino as Pino } from 'pino'
import type { Log, LogFields } from '../ports.ts'

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'

const levels: readonly LogLevel[] = ['debug', 'info', 'warn', 'error', 'silent']

/** Loads pino for the first line, which most embedded databases never write. A server's log loads it at once. */
export function nodeLog(level: LogLevel, fd = 2): Log {
  const logger = level === 'debug' || level === 'info' ? createLogger(level, fd) : undefined
  return lazyLog(level, () => logger ?? createLogger(level, fd))
}

function createLogger(level: LogLevel, fd: number): Logger {
  const { pino } = createRequire(import.meta.url)('pino') as { pino: typeof Pino }
  const options = { level, base: undefined, messageKey: 'event', timestamp: pino.stdTimeFunctions.isoTime }
  let destination = pino.destination({ fd, sync: true })
  const write = (line: string) => {
    try {
      destination.write(line)
    } catch {
      // On a full disk the line is lost, not the node. The old destination would keep every line in memory.
      destination = pino.destination({ fd, sync: true })
    }
  }
  return pino(options, { write })
}

function lazyLog(least: LogLevel, create: () => Logger): Log {
  let logger: Logger | undefined
  const loaded = (): Logger => (logger ??= create())
  const at = (level: LogLevel): Log['info'] =>
    levels.indexOf(level) < levels.indexOf(least)
      ? () => {}
      : (event, fields) => {
          try {
            loaded()[level](fields ?? {}, event)
          } catch {
            // Without a free file descriptor pino cannot load. The line is lost, not the node.
          }
        }
  const child = (fields: LogFields): Log => lazyLog(least, () => loaded().child(fields))
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child }
}

/** The kept lines of a node's log: the newest in memory, and for a server more of them in its data directory. */
import type { LineSeal, LogLine } from '../machine.ts'
import { LogFiles } from './log-files.ts'

/** Limit: the lines in memory. */
const maxLines = 2000

export class LogHistory {
  /** The lines that no file has: those from before `store`, and those that a full disk refused. */
  #unstored: LogLine[] = []
  #files: LogFiles | undefined

  add(line: LogLine): void {
    if (!this.#files?.append(line) && this.#unstored.push(line) > maxLines) this.#unstored.shift()
  }

  store(directory: string, seal: LineSeal | undefined): () => void {
    const files = (this.#files = new LogFiles(directory, seal))
    this.#unstored = this.#unstored.filter((line) => !files.append(line))
    return () => {
      if (this.#files === files) this.#files = undefined
      files.close()
    }
  }

  async read(fromMicros: number, pace: () => Promise<void>): Promise<LogLine[]> {
    const stored = (await this.#files?.read(fromMicros, pace)) ?? []
    const unstored = this.#unstored.filter(({ wallMicros }) => wallMicros >= fromMicros)
    return unstored.length === 0 ? stored : stored.concat(unstored).sort((a, b) => a.wallMicros - b.wallMicros)
  }
}

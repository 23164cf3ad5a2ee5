/**
 * The SERVER-LOG files (docs/formats/diagnostics.md): JSON lines, rotated by size.
 *
 * Each line is written synchronously, so it survives the death of the process. It is not synced. No failure here stops the node.
 */
import { closeSync, fstatSync, openSync, readFileSync, renameSync, rmSync, writeSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { knobs } from '../../base/index.ts'
import type { LineSeal, LogLine } from '../machine.ts'

const linesPerStep = 64

export class LogFiles {
  readonly #current: string
  readonly #previous: string
  readonly #seal: LineSeal | undefined
  #fd: number | undefined
  #bytes = 0
  #rotations = 0

  constructor(directory: string, seal: LineSeal | undefined) {
    this.#current = `${directory}/SERVER-LOG`
    this.#previous = `${this.#current}.1`
    this.#seal = seal
    if (seal !== undefined) for (const path of [this.#current, this.#previous]) removeIfPlaintext(path)
  }

  /** Returns false if the line could not be stored. */
  append({ wallMicros, level, event, fields }: LogLine): boolean {
    const json = JSON.stringify({ time: new Date(wallMicros / 1000), level, event, fields })
    try {
      const line = Buffer.from(`${this.#seal?.seal(Buffer.from(json)).toString('base64') ?? json}\n`)
      if (this.#fd === undefined) this.#open()
      if (this.#bytes > 0 && this.#bytes + line.length > knobs.serverLogFileBytes) this.#rotate()
      this.#bytes += line.length
      if (writeSync(this.#fd!, line) === line.length) return true
    } catch {
      // The caller keeps the line in memory.
    }
    this.close()
    return false
  }

  #open(): void {
    this.#fd = openSync(this.#current, 'a', 0o600)
    this.#bytes = fstatSync(this.#fd).size
    // The last line may be torn.
    if (this.#bytes > 0) this.#bytes += writeSync(this.#fd, '\n')
  }

  #rotate(): void {
    this.close()
    renameSync(this.#current, this.#previous)
    this.#rotations++
    this.#open()
  }

  close(): void {
    const fd = this.#fd
    this.#fd = undefined
    try {
      if (fd !== undefined) closeSync(fd)
    } catch {
      // A network file system reports a failed write here.
    }
  }

  async read(fromMicros: number, pace: () => Promise<void>): Promise<LogLine[]> {
    const textOf = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '')
    const rotations = this.#rotations
    const texts = await Promise.all([textOf(this.#previous), textOf(this.#current)])
    if (rotations !== this.#rotations) return this.read(fromMicros, pace)
    const lines: LogLine[] = []
    for (const [i, text] of texts.flatMap((file) => file.split('\n')).entries()) {
      if (i % linesPerStep === linesPerStep - 1) await pace()
      const line = text === '' ? undefined : this.#decode(text)
      if (line !== undefined && line.wallMicros >= fromMicros) lines.push(line)
    }
    return lines
  }

  #decode(text: string): LogLine | undefined {
    try {
      const json = this.#seal === undefined ? text : String(this.#seal.open(Buffer.from(text, 'base64')))
      const { time, level, event, fields } = JSON.parse(json)
      const isLine = typeof level === 'string' && typeof event === 'string' && fields?.constructor === Object
      return isLine
        ? { wallMicros: Date.parse(time) * 1000, level: level as LogLine['level'], event, fields }
        : undefined
    } catch {
      return undefined
    }
  }
}

/** The log of a directory from before its encryption. Base64 has no braces. */
function removeIfPlaintext(path: string): void {
  try {
    if (readFileSync(path).includes('{')) rmSync(path)
  } catch {
    // There is no such file.
  }
}

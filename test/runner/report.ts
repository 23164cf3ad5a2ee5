/** The report of a test run: a line for each finished file, then the failures and the totals. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Checkpoint } from './checkpoint.ts'

/** Returns the names in the first column of skips.txt. */
export function allowedSkips(): string[] {
  const lines = readFileSync(resolve(import.meta.dirname, '../skips.txt'), 'utf8').split('\n')
  return lines.filter((line) => /^\w/.test(line)).flatMap((line) => line.split('  ')[0].toLowerCase().split(', '))
}

export class Report {
  /** Seconds by file. */
  readonly durations = new Map<string, number>()
  readonly #files: number
  readonly #print: (line: string) => void
  readonly #allowed: readonly string[] | undefined
  readonly #checkpoint: Checkpoint<number> | undefined
  readonly #failedFiles = new Set<string>()
  readonly #failures: string[] = []
  readonly #late: string[] = []
  #finished = 0
  #passed = 0
  #skipped = 0

  /** @param allowed a skip is a failure unless its reason contains one of these names */
  constructor(
    files: number,
    print: (line: string) => void,
    allowed?: readonly string[],
    checkpoint?: Checkpoint<number>,
  ) {
    this.#files = files
    this.#print = print
    this.#allowed = allowed
    this.#checkpoint = checkpoint
  }

  passed(): void {
    this.#passed++
  }

  failed(file: string, name: string, cause: string): void {
    this.#failures.push(`\nFAIL ${file}: ${name}\n${cause}`)
    this.#failedFiles.add(file)
    this.#checkpoint?.record(file, false, 0)
  }

  skipped(file: string, name: string, reason: string): void {
    this.#print(`skipped: ${name} (${reason})`)
    if (this.#allowed?.some((software) => reason.toLowerCase().includes(software)) ?? true) this.#skipped++
    else this.failed(file, name, 'test/skips.txt does not list this skip')
  }

  finished(file: string, passed: boolean, milliseconds: number): void {
    this.durations.set(file, milliseconds / 1000)
    this.#checkpoint?.record(file, passed && !this.#failedFiles.has(file), milliseconds)
    const count = String(++this.#finished).padStart(String(this.#files).length)
    const seconds = (milliseconds / 1000).toFixed(1).padStart(6)
    this.#print(`[${count}/${this.#files}] ${passed ? 'ok  ' : 'FAIL'} ${seconds} s  ${file}`)
  }

  /** The files were not started before the deadline. */
  late(files: readonly string[]): void {
    this.#late.push(...files)
  }

  /** Prints the summary. Returns true if nothing failed and nothing was left out. */
  end(): boolean {
    for (const failure of this.#failures) this.#print(failure)
    if (this.#late.length > 0) this.#print(`Not run, for lack of time: ${this.#late.join(' ')}`)
    this.#print(`${this.#passed} passed, ${this.#failures.length} failed, ${this.#skipped} skipped`)
    return this.#failures.length === 0 && this.#late.length === 0
  }
}

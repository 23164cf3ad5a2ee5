/** The results of the files, plants or seeds that have passed, one file each, so that an interrupted run can resume. */
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export class Checkpoint<Result> {
  readonly #folder: string
  readonly #versionOf: (work: unknown) => string

  /**
   * @param folder must be specific to the code under test
   * @param versionOf returns what else a result depends on
   */
  constructor(folder: string, versionOf: (work: unknown) => string = () => '') {
    this.#versionOf = versionOf
    this.#folder = folder
    mkdirSync(folder, { recursive: true })
  }

  /** @param work is compared as JSON */
  get(work: unknown): Result | undefined {
    const file = this.#fileOf(work)
    return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
  }

  /** A failure removes an earlier pass. */
  record(work: unknown, hasPassed: boolean, result: Result): void {
    const file = this.#fileOf(work)
    if (hasPassed) {
      writeFileSync(`${file}.new`, JSON.stringify(result))
      renameSync(`${file}.new`, file)
    } else rmSync(file, { force: true })
  }

  #fileOf(work: unknown): string {
    return join(this.#folder, hash('sha1', JSON.stringify(work) + this.#versionOf(work)))
  }
}

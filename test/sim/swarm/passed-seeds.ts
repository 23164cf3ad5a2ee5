/** The reports of seeds that have passed, one file each, so that an interrupted search can resume with its probe counts. */
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SeedOrder, SeedReport } from './seed-process.ts'

export class PassedSeeds {
  readonly #folder: string

  /** @param folder must be specific to the code under test */
  constructor(folder: string) {
    this.#folder = folder
    mkdirSync(folder, { recursive: true })
  }

  get(order: SeedOrder): SeedReport | undefined {
    const file = this.#fileOf(order)
    return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
  }

  /** Ignores a seed that has failed. */
  add(order: SeedOrder, report: SeedReport): void {
    if (report.violations.length > 0) return
    const file = this.#fileOf(order)
    writeFileSync(`${file}.new`, JSON.stringify(report))
    renameSync(`${file}.new`, file)
  }

  #fileOf(order: SeedOrder): string {
    return join(this.#folder, hash('sha1', JSON.stringify(order)))
  }
}

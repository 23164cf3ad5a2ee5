/**
 * Decodes the programs that gateways send (plan/program.ts), and caches their compiled forms. A node may decline any
 * program, and the gateway then does the work itself.
 */
import { knobs, TextCache } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { digestOf, labelDigestOf, type ProgramCode, programPrefix } from '../../plan/program.ts'
import type { Database } from './database.ts'

export type Compiler<Body, Compiled> = (code: ProgramCode<Body>, catalog: Catalog) => Compiled

export class Programs {
  readonly #database: Database
  readonly #cache = new TextCache<[Catalog, unknown]>(knobs.maxPrograms, knobs.maxProgramCharacters)

  constructor(database: Database) {
    this.#database = database
  }

  /** Returns undefined for another release's program, and if this node defines a table or an enum label differently. */
  decode<Body, Compiled>(text: string, compile: Compiler<Body, Compiled>): Compiled | undefined {
    if (!text.startsWith(programPrefix)) return undefined
    const code: ProgramCode<Body> = JSON.parse(text)[1]
    if (!this.#database.knows(code.database)) return undefined
    const catalog = this.#database.catalog(code.database)
    const agrees = code.tables.every(
      ([oid, digest]) => catalog.relation(oid) && digestOf(catalog.relationOf(oid)) === digest,
    )
    return agrees && code.labels === labelDigestOf(catalog) ? compile(code, catalog) : undefined
  }

  /**
   * As `decode`, and keeps the result for all programs with the same code until the catalog changes.
   * @param variant any other input of the compiler
   * @param minSize the result's weight in the cache, in characters
   */
  load<Body, Compiled>(
    text: string,
    compile: Compiler<Body, Compiled>,
    variant = '',
    minSize = 0,
  ): Compiled | undefined {
    const key = text.slice(0, text.indexOf('\n')) + variant
    const known = this.#cache.use(key)
    const oid = known?.[0].databaseOid ?? 0
    if (this.#database.knows(oid) && this.#database.catalog(oid) === known?.[0]) return known[1] as Compiled
    return this.decode<Body, Compiled>(text, (code, catalog) => {
      const compiled = compile(code, catalog)
      // The key keeps the whole text alive.
      this.#cache.set(key, [catalog, compiled], Math.max(minSize, text.length + variant.length))
      return compiled
    })
  }
}

export function valuesOf(text: string): (string | null)[] {
  return JSON.parse(text.slice(text.indexOf('\n'), -1))
}

/** Returns the program with constants in place of its parameters, so that a planner can use their values. */
export function withConstants(text: string): string {
  const texts = valuesOf(text).map((value) => (value === null ? '' : `,"text":${JSON.stringify(value)}`))
  // A JSON string cannot match, since its quotes are escaped.
  return text.replace(/"kind":"param","number":(\d+)/g, (_, n) => `"kind":"const"${texts[n - 1] ?? ''}`)
}

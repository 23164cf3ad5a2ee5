/** Typed access to the fields of a JSON request. A wrong field raises protocol_violation. */
import { DbError } from '../../../base/index.ts'

const wrong = (field: string, expected: string) => new DbError('protocol_violation', `"${field}" must be ${expected}`)

export class RequestBody {
  readonly #fields: Readonly<Record<string, unknown>>

  constructor(body: unknown) {
    this.#fields = Object(body)
  }

  text(field: string, fallback?: string): string {
    const value = this.#fields[field] ?? fallback
    if (typeof value === 'string') return value
    throw wrong(field, 'a string')
  }

  integer(field: string, min: number, max: number): number {
    const value = this.#fields[field]
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
    throw wrong(field, `an integer from ${min} to ${max}`)
  }

  oneOf<T extends string>(field: string, choices: readonly T[]): T {
    const choice = choices.find((one) => one === this.#fields[field])
    if (choice !== undefined) return choice
    throw wrong(field, `one of ${choices.join(', ')}`)
  }

  /** A statement's parameters. */
  values(): readonly (string | null)[] {
    const values = this.#fields.values ?? []
    if (Array.isArray(values) && values.every((value) => value === null || typeof value === 'string')) return values
    throw wrong('values', 'an array of strings and nulls')
  }
}

/**
 * Date layouts: decides which part of a written date is the year, the month and the day.
 *
 * Every accepted order is one row of a table. Each part of the input eliminates the rows that it does not fit, and
 * the first remaining row applies. The rows follow the PostgreSQL manual (Date Input, and Appendix B.1).
 */
import type { TypeContext } from '../type.ts'

/** The digits of a number, or the number of a month that was written as a name. */
export type DatePart = string | { readonly month: number }

export type DateRole = 'year' | 'month' | 'day' | 'dayOfYear'

interface Slot {
  readonly role: DateRole
  /** The digits that the slot accepts. A slot without a pattern accepts a month name. */
  readonly digits?: RegExp
}

const year: Slot = { role: 'year', digits: /^/ }
const longYear: Slot = { role: 'year', digits: /^\d{3}/ }
const month: Slot = { role: 'month', digits: /^/ }
const shortMonth: Slot = { role: 'month', digits: /^\d\d?$/ }
const monthName: Slot = { role: 'month' }
const day: Slot = { role: 'day', digits: /^/ }
const shortDay: Slot = { role: 'day', digits: /^\d\d?$/ }
/** 1 to 31. */
const validDay: Slot = { role: 'day', digits: /^0*(?:[1-9]|[12]\d|3[01])$/ }
/** 001 to 366. */
const dayOfYear: Slot = { role: 'dayOfYear', digits: /^(?!000)(?:[0-2]\d\d|3[0-5]\d|36[0-6])$/ }

type Layout = readonly Slot[]

function yearFirst(first: Slot, last: Slot): Layout[] {
  return [
    [first, dayOfYear],
    [first, month, day],
    [first, validDay, monthName],
    [first, monthName, last],
    [monthName, first, last],
  ]
}

/** A first number of three or more digits is the year under every DateStyle. */
const unambiguous = yearFirst(longYear, day)

const layouts: Record<TypeContext['dateOrder'], readonly Layout[]> = {
  YMD: [...unambiguous, ...yearFirst(year, shortDay), [shortDay, monthName, longYear], [monthName, shortDay, longYear]],
  DMY: [...unambiguous, [shortDay, month, year], [shortDay, monthName, year], [monthName, shortDay, year]],
  MDY: [...unambiguous, [shortMonth, day, year], [validDay, monthName, year], [monthName, shortDay, year]],
}

/** The parts of a date read so far, and the layouts that they fit. */
export class WrittenDate {
  readonly #parts: DatePart[] = []
  #candidates: readonly Layout[]

  constructor(order: TypeContext['dateOrder']) {
    this.#candidates = layouts[order]
  }

  get isEmpty(): boolean {
    return this.#parts.length === 0
  }

  get isComplete(): boolean {
    return this.#parts.length === this.#candidates[0].length
  }

  /** Appends a part. Returns false, and changes nothing, if no layout fits it. */
  add(part: DatePart): boolean {
    if (this.isComplete) return false
    const at = this.#parts.length
    const fitting = this.#candidates.filter((layout) => {
      const { digits } = layout[at]
      return typeof part === 'string' ? digits?.test(part) : digits === undefined
    })
    if (fitting.length === 0) return false
    this.#candidates = fitting
    this.#parts.push(part)
    return true
  }

  /** Fills an empty date from yymmdd or yyyymmdd, which DateStyle does not affect. */
  setCompact(digits: string): void {
    this.#candidates = [[year, month, day]]
    this.#parts.push(digits.slice(0, -4), digits.slice(-4, -2), digits.slice(-2))
  }

  /** Returns the digits that have a role in the preferred layout, if they have been read. */
  get(role: DateRole): string | undefined {
    const part: DatePart | undefined = this.#parts[this.#candidates[0].findIndex((slot) => slot.role === role)]
    return typeof part === 'object' ? String(part.month) : part
  }
}

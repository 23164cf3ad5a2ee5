/** Type inference: the notations that fit every value of a column. */
import { badFile, type DataFile, excerpt, type FileOptions } from './data-file.ts'
import { missingValue, type Notation, notations } from './notations.ts'

type Style = NonNullable<Notation['style']>

interface Sample {
  readonly line: number
  readonly text: string
}

const rivals: Readonly<Record<Style, Style>> = { point: 'comma', comma: 'point', dmy: 'mdy', mdy: 'dmy' }
const isDecimal = (style: Style): boolean => style === 'point' || style === 'comma'

export class ColumnProfile {
  readonly name: string
  /** The number of values that are neither NULL nor a marker of a missing value. */
  values = 0
  /** The first marker of a missing value, such as N/A. */
  marker: string | undefined
  /** The value that made the column text, although another value has this type. */
  misfit: (Sample & { readonly type: string }) | undefined
  #fitting: readonly Notation[]
  /** The first value that the two styles read differently. */
  #ambiguous: Sample | undefined
  /** A first value that fits no notation, such as a unit, until the second shows whether it is the odd one. */
  #first: Sample | undefined

  constructor(name: string, { decimal, dates }: FileOptions) {
    this.name = name
    const excluded = [decimal && rivals[decimal], dates && rivals[dates]]
    this.#fitting = notations.filter(({ style }) => style === undefined || !excluded.includes(style))
  }

  add(value: string, line: number): void {
    if (this.#fitting.length === 0 && this.#first === undefined) return
    const text = value.trim()
    if (missingValue.test(text)) {
      this.marker ??= text || undefined
      return
    }
    const before = this.#fitting
    if (this.#first !== undefined) {
      const type = notations.find((notation) => notation.read(text) !== undefined)?.type
      this.misfit = type === undefined ? undefined : { ...this.#first, type }
      this.#first = undefined
      return
    }
    let reading: string | undefined
    for (const notation of before) {
      const read = notation.read(text)
      if (read === undefined) this.#fitting = this.#fitting.filter((other) => other !== notation)
      else if (reading !== undefined && read !== reading) this.#ambiguous ??= { line, text }
      reading ??= read
    }
    if (this.values++ === 0 && this.#fitting.length === 0) this.#first = { line, text }
    else if (this.#fitting.length === 0) this.misfit = { line, text, type: before[0].type }
  }

  fits(type: RegExp): boolean {
    return this.#fitting.some((notation) => type.test(notation.type))
  }

  /** The style that the values prove, if the rival style fits none of the remaining notations. */
  get provenStyle(): Style | undefined {
    const styles = new Set(this.#fitting.map(({ style }) => style))
    return this.values > 0 && styles.size === 1 ? [...styles][0] : undefined
  }

  /**
   * Returns the column's notation, or undefined for text. Throws if the values have two readings.
   *
   * @param known the styles that other columns prove
   * @param usual the decimal style of a file that proves none
   */
  notation(file: DataFile, known: ReadonlySet<Style | undefined>, usual?: Style): Notation | undefined {
    const [first] = this.#fitting
    if (this.values === 0 || first === undefined) return undefined
    if (this.#ambiguous === undefined || this.provenStyle !== undefined) return first
    const { line, text } = this.#ambiguous
    const proven = [first.style!, rivals[first.style!]].filter((style) => known.has(style))
    const assumed = proven.length === 0 && isDecimal(first.style!) && !text.includes(',') ? usual : undefined
    const style = proven.length === 1 ? proven[0] : assumed
    if (style !== undefined) return this.#fitting.find((notation) => notation.style === style)
    const [cause, hint] = isDecimal(first.style!)
      ? ['may have a decimal mark or a thousands separator', 'Give --decimal point or --decimal comma.']
      : ['may begin with the day or with the month', 'Give --dates dmy or --dates mdy.']
    throw badFile(file, line, `${excerpt(text)} in column "${this.name}" ${cause}`, hint)
  }
}

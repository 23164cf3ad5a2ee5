/**
 * Where the shell's input comes from: pieces of it, or raw lines when a COPY asks for data.
 *
 * Not here: the terminal (shell.ts), files (commands.ts).
 */
import { type Piece, type Standing, StatementSplitter } from './splitter.ts'

export class Input {
  readonly #splitter = new StatementSplitter()
  /** More text, whole lines preferred; undefined at the end. */
  readonly #more: (standing: Standing) => Promise<string | undefined>
  #over = false
  /** A person types it. */
  readonly interactive: boolean

  constructor(more: (standing: Standing) => Promise<string | undefined>, interactive = false) {
    this.#more = more
    this.interactive = interactive
  }

  /** Input that is all there. */
  static of(text: string): Input {
    let rest: string | undefined = text
    return new Input(async () => {
      const all = rest
      rest = undefined
      return all
    })
  }

  /** Input that arrives in chunks of whole lines. */
  static from(chunks: AsyncIterator<string>): Input {
    return new Input(async () => (await chunks.next()).value)
  }

  /** The next statement or command; undefined at the end. */
  async piece(): Promise<Piece | undefined> {
    for (;;) {
      const piece = this.#splitter.take()
      if (piece !== undefined) return piece
      if (!(await this.#read(this.#splitter.standing))) return this.#splitter.finish()
    }
  }

  /** The next raw line with its ending; undefined at the end. A bare CR ends a line only with `returnEnds`. */
  async line(returnEnds: boolean): Promise<string | undefined> {
    for (;;) {
      const line = this.#splitter.takeLine(returnEnds)
      if (line !== undefined) return line
      if (await this.#read('=')) continue
      const last = this.pending
      this.reset()
      return last === '' ? undefined : last
    }
  }

  get pending(): string {
    return this.#splitter.pending
  }

  reset(): void {
    this.#splitter.reset()
  }

  async #read(standing: Standing): Promise<boolean> {
    if (this.#over) return false
    const text = await this.#more(standing)
    if (text === undefined) this.#over = true
    else this.#splitter.feed(text)
    return text !== undefined
  }
}

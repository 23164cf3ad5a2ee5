/**
 * The expressions of hot routines as JavaScript. It calls the same functions as the closures do, so only control flow
 * is written twice. Constants and functions are passed to it as values: its text holds numbers that the planner chose, and
 * never a name or a literal. Nodes without `emit` are called as closures.
 *
 *   a + 1 > $1      (t0 = (t2 = r[3], t2 === null ? null : k1(t2, k0, types)), t1 = p[0], t0 === null || …)
 */
import { knobs, TextCache } from '../../../base/index.ts'
import type { Node } from './compile.ts'

const factories = new TextCache<(...values: unknown[]) => unknown>(2000, 2_000_000)

/** The text of one function, whose first argument is the execution `x`. */
export class Source {
  readonly #values: unknown[] = []
  #temporaries = 0
  #nodes = 0

  /** Returns the name by which the code reads a value. */
  value(value: unknown): string {
    return `k${this.#values.push(value) - 1}`
  }

  temporary(): string {
    return `t${this.#temporaries++}`
  }

  /** Returns a JavaScript expression. */
  of(node: Node): string {
    if (node.constant !== undefined) return node.constant.value === null ? 'null' : this.value(node.constant.value)
    if (node.register !== undefined) return `r[${node.register}]`
    return node.emit === undefined || ++this.#nodes > knobs.maxGeneratedNodes
      ? `${this.value(node.eval)}(x)`
      : node.emit(this)
  }

  /** Functions with the same text share their optimized code. */
  finish<F>(body: string, parameters = ''): F {
    const temporaries = Array.from({ length: this.#temporaries }, (_, i) => `t${i}`)
    const names = this.#values.map((_, i) => `k${i}`)
    const text = `const [${names}] = values
return function generated(x, ${parameters}) {
const { r, p, types } = x
let ${['unused', ...temporaries]}
${body}
}`
    let factory = factories.use(text)
    if (factory === undefined) {
      factory = new Function('values', text) as (values: unknown) => unknown
      factories.set(text, factory)
    }
    return factory(this.#values) as F
  }
}

/**
 * A call of a built-in function. The arguments of each round are computed, and a NULL among them ends a strict call.
 * @param oid keeps apart the texts that call different functions, so that V8 sees one target at each call
 */
export function emitCall(
  oid: number,
  code: unknown,
  args: readonly Node[],
  strictRounds?: readonly (readonly number[])[],
): Node['emit'] {
  return (out) => {
    const call = `${out.value(code)}/*${oid}*/`
    if (strictRounds === undefined) return `${call}(${[...args.map((arg) => out.of(arg)), 'types']})`
    const names = args.map(() => out.temporary())
    return strictRounds.reduceRight(
      (rest, round) => {
        if (round.length === 0) return rest
        const computed = round.map((i) => `${names[i]} = ${out.of(args[i])}`)
        return `(${computed}, ${round.map((i) => `${names[i]} === null`).join(' || ')} ? null : ${rest})`
      },
      `${call}(${[...names, 'types']})`,
    )
  }
}

/** AND, or OR if `decisive`. */
export function emitBoolean(decisive: boolean, args: readonly Node[]): Node['emit'] {
  return (out) => {
    const names = args.map(() => out.temporary())
    const decided = args.map((arg, i) => `(${names[i]} = ${out.of(arg)}) === ${decisive}`).join(' || ')
    return `(${decided} ? ${decisive} : ${names.map((name) => `${name} === null`).join(' || ')} ? null : ${!decisive})`
  }
}

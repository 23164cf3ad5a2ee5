/** Parses the expressions of a graph query by precedence climbing. */
import type { Expression, Match, Properties, Quantifier } from './syntax.ts'
import { type Tokens, tooComplex, unsupported } from './tokens.ts'

const maxDepth = 200
const comparisons = ['=', '<>', '!=', '<', '<=', '>', '>=']
/** From the loosest to the tightest binding. */
const levels: readonly (readonly string[])[] = [
  ['OR'],
  ['XOR'],
  ['AND'],
  comparisons,
  ['IN', 'STARTS WITH', 'ENDS WITH', 'CONTAINS', '=~', 'IS NULL', 'IS NOT NULL'],
  ['+', '-', '||'],
  ['*', '/', '%'],
  ['^'],
]
const comparisonLevel = levels.indexOf(comparisons)
const operators = levels.flatMap((names, level) => names.map((name) => ({ name, words: name.split(' '), level })))

export abstract class ExpressionParser {
  protected readonly tokens: Tokens
  #depth = 0

  constructor(tokens: Tokens) {
    this.tokens = tokens
  }

  /** Parses the body of EXISTS { … }, or one bare path. */
  protected abstract subpattern(braced: boolean): Match

  #descend(): void {
    if (++this.#depth > maxDepth) throw tooComplex(`nests more than ${maxDepth} operators`)
  }

  protected expression(loosest = 0): Expression {
    const depth = this.#depth
    this.#descend()
    let left = this.#prefixed()
    let compared: Expression | undefined
    for (;;) {
      const found = operators.find(({ words, level }) => level >= loosest && this.tokens.accept(...words))
      if (found === undefined) break
      this.#descend()
      const { name: operator, level } = found
      if (operator.startsWith('IS ')) {
        left = { kind: 'unary', operator, operand: left }
        continue
      }
      const right = this.expression(level + 1)
      // a < b < c means a < b AND b < c.
      if (level === comparisonLevel && compared !== undefined)
        left = { kind: 'binary', operator: 'AND', left, right: { kind: 'binary', operator, left: compared, right } }
      else left = { kind: 'binary', operator, left, right }
      compared = level === comparisonLevel ? right : undefined
    }
    this.#depth = depth
    return left
  }

  #prefixed(): Expression {
    const { tokens } = this
    if (tokens.accept('NOT')) return { kind: 'unary', operator: 'NOT', operand: this.expression(comparisonLevel) }
    if (tokens.accept('+')) return this.expression(levels.length)
    if (tokens.accept('-')) {
      const { kind } = tokens.peek()
      if (kind === 'integer' || kind === 'float') return { kind, text: `-${tokens.next().text}` }
      return { kind: 'unary', operator: '-', operand: this.expression(levels.length) }
    }
    for (let of = this.#atom(); ; this.#descend()) {
      if (tokens.accept('.')) of = { kind: 'property', of, name: tokens.name() }
      else if (tokens.sees(':')) of = { kind: 'labelled', of, labels: this.labels() }
      else if (tokens.accept('[')) of = { kind: 'binary', operator: '[]', left: of, right: this.#subscript() }
      else if (tokens.sees('(') && of.kind === 'property') throw unsupported(`the namespaced function ${of.name}()`)
      else if (tokens.sees('{') && of.kind === 'variable') throw unsupported('map projection')
      else return of
    }
  }

  #subscript(): Expression {
    const index = this.tokens.sees('..') ? undefined : this.expression()
    if (index === undefined || this.tokens.sees('..')) throw unsupported('list slicing')
    this.tokens.expect(']')
    return index
  }

  #atom(): Expression {
    const { tokens } = this
    const { kind, text } = tokens.peek()
    if (kind === 'string' || kind === 'integer' || kind === 'float') return { kind, text: tokens.next().text }
    if (tokens.accept('TRUE') || tokens.accept('FALSE')) return { kind: 'boolean', text: text.toLowerCase() }
    if (tokens.accept('NULL')) return { kind: 'null', text }
    if (tokens.accept('$')) return { kind: 'parameter', name: tokens.name() }
    if (tokens.accept('CASE')) return this.#case()
    if (tokens.accept('COUNT', '(', '*', ')')) return { kind: 'count rows' }
    if (tokens.accept('EXISTS', '{')) return { kind: 'exists', match: this.subpattern(true) }
    if (tokens.accept('COUNT', '{') || tokens.accept('COLLECT', '{')) throw unsupported(`the ${text} subquery`)
    if (tokens.sees('{')) return { kind: 'map', entries: this.properties() }
    if (tokens.accept('[')) {
      if (tokens.seesName() && tokens.sees('IN', 1) && !/^(true|false|null)$/i.test(tokens.peek().text))
        return this.#iteration('comprehension')
      if (this.#seesPath(0) || (tokens.sees('=', 1) && this.#seesPath(2))) throw unsupported('pattern comprehension')
      return { kind: 'list', items: this.#until(']') }
    }
    if (this.#seesPath(0)) return { kind: 'exists', match: this.subpattern(false) }
    if (tokens.accept('(')) {
      const inner = this.expression()
      tokens.expect(')')
      return inner
    }
    if (!tokens.seesName()) throw tokens.expected('an expression')
    tokens.next()
    if (!tokens.accept('(')) return { kind: 'variable', name: text }
    if (/^(all|any|none|single)$/i.test(text)) return this.#iteration(text.toLowerCase() as Quantifier)
    if (/^(reduce|shortestpath)$/i.test(text)) throw unsupported(`the expression ${text}()`)
    return { kind: 'call', name: text, distinct: tokens.accept('DISTINCT'), args: this.#until(')') }
  }

  /** Parses `x IN list WHERE condition | result` and its closing bracket. */
  #iteration(kind: 'comprehension' | Quantifier): Expression {
    const { tokens } = this
    const isList = kind === 'comprehension'
    const name = tokens.name()
    tokens.expect('IN')
    const list = this.expression()
    if (!isList) tokens.expect('WHERE')
    const where = !isList || tokens.accept('WHERE') ? this.expression() : undefined
    const result = isList && tokens.accept('|') ? this.expression() : undefined
    tokens.expect(isList ? ']' : ')')
    return { kind, name, list, where, result }
  }

  #until(closer: string): Expression[] {
    const items = this.tokens.sees(closer) ? [] : this.tokens.list(() => this.expression())
    this.tokens.expect(closer)
    return items
  }

  /** Tells a vertex pattern followed by an edge from an expression in parentheses. */
  #seesPath(start: number): boolean {
    const { tokens } = this
    if (!tokens.sees('(', start)) return false
    let at = start + (tokens.seesName(start + 1) ? 2 : 1)
    if (![')', ':', '{'].some((symbol) => tokens.sees(symbol, at))) return false
    for (let open = 1; open > 0 && tokens.peek(at).kind !== 'end'; at++)
      open += Number(tokens.sees('(', at)) - Number(tokens.sees(')', at))
    if (tokens.sees('<', at)) at++
    return tokens.sees('-', at) && ['[', '-', '>'].some((symbol) => tokens.sees(symbol, at + 1))
  }

  #case(): Expression {
    const { tokens } = this
    const left = tokens.sees('WHEN') ? undefined : this.expression()
    const whens: [Expression, Expression][] = []
    do {
      tokens.expect('WHEN')
      const right = this.expression()
      tokens.expect('THEN')
      whens.push([left === undefined ? right : { kind: 'binary', operator: '=', left, right }, this.expression()])
    } while (tokens.sees('WHEN'))
    const otherwise = tokens.accept('ELSE') ? this.expression() : undefined
    tokens.expect('END')
    return { kind: 'case', whens, otherwise }
  }

  protected labels(): string[] {
    const { tokens } = this
    const labels: string[] = []
    if (!tokens.accept(':')) return labels
    do {
      if (['!', '%', '('].some((symbol) => tokens.sees(symbol))) throw unsupported('a label expression other than A|B')
      labels.push(tokens.name())
    } while (tokens.accept('|', ':') || tokens.accept('|'))
    if (tokens.sees(':') || tokens.sees('&'))
      throw unsupported('label conjunction', 'An element has one label. Write A|B for alternatives.')
    return labels
  }

  protected properties(): Properties {
    const { tokens } = this
    if (!tokens.accept('{') || tokens.accept('}')) return []
    const entries = tokens.list((): [string, Expression] => {
      const name = tokens.name()
      tokens.expect(':')
      return [name, this.expression()]
    })
    tokens.expect('}')
    return entries
  }
}

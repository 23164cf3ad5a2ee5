/**
 * Gaps of a to_timestamp template: the literals between two patterns, and the input that they stand for.
 *
 * The rules are those of section 9.8 of the PostgreSQL manual. Without FX, blanks around a field are ignored, a
 * separator matches one separator or nothing, and any other literal stands for one character of any kind.
 */
import type { LiteralNode, PatternNode, TemplateNode } from './datetime-template.ts'

/** A pattern and the literals before it. The last segment of a template has no pattern. */
export interface Segment {
  readonly gap: readonly LiteralNode[]
  readonly pattern: PatternNode | undefined
  /** The pattern's position among the template's nodes. */
  readonly index: number
}

export function* segmentsOf(nodes: readonly TemplateNode[]): Iterable<Segment> {
  let gap: LiteralNode[] = []
  for (const [index, node] of nodes.entries()) {
    if (node.kind === 'literal') gap.push(node)
    else {
      yield { gap, pattern: node, index }
      gap = []
    }
  }
  yield { gap, pattern: undefined, index: nodes.length }
}

/** An ASCII character other than a letter or a digit. */
const separator = /^[^A-Za-z0-9\u0080-\uffff]/

export function leadingBlanks(text: string): string {
  return text.slice(0, text.length - text.trimStart().length)
}

/** Returns the characters at the start of `text` that a gap stands for without FX. */
export function matchGap(gap: readonly LiteralNode[], text: string): string[] {
  const matched = [...leadingBlanks(text)]
  let rest = text.slice(matched.length)
  for (const [position, literal] of gap.entries()) {
    const [next] = rest
    if (next === undefined) break
    const isSeparator = !literal.quoted && separator.test(literal.text)
    // A letter needs no character of its own if the match already reaches past its position.
    if (isSeparator ? !separator.test(next) : matched.length > position) continue
    matched.push(next)
    rest = rest.slice(next.length)
  }
  return matched
}

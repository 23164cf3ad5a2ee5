/**
 * Gaps of a to_timestamp template: the literals between two patterns, and the input that they stand for.
 *
 * The rules are those of section 9.8 of the PostgreSQL manual. Without FX, blanks around a field are ignored, a
 * separator matches one separator or nothing, and any other literal stands for one character of any kind.
 */
import { lastParsed } from '../../regexp/parse-cache.ts'
import type { LiteralNode, PatternNode, TemplateNode } from './datetime-template.ts'

/** A pattern and the literals before it. The last segment of a template has no pattern. */
export interface Segment {
  readonly gap: readonly LiteralNode[]
  readonly pattern: PatternNode | undefined
  /** The pattern's position among the template's nodes. */
  readonly index: number
}

export const segmentsOf = lastParsed((nodes: readonly TemplateNode[]): readonly Segment[] => {
  const segments: Segment[] = []
  let gap: LiteralNode[] = []
  for (const [index, node] of nodes.entries()) {
    if (node.kind === 'literal') gap.push(node)
    else {
      segments.push({ gap, pattern: node, index })
      gap = []
    }
  }
  return [...segments, { gap, pattern: undefined, index: nodes.length }]
})

/** Whether a text has an ASCII character other than a letter or a digit at a position. */
function isSeparator(text: string, at: number): boolean {
  const code = text.charCodeAt(at)
  return code < 0x80 && !(code >= 0x30 && code <= 0x39) && !((code | 0x20) >= 0x61 && (code | 0x20) <= 0x7a)
}

/** Returns the position after the blanks at `at`. */
export function skipBlanks(text: string, at: number): number {
  const code = text.charCodeAt(at)
  return code > 0x20 && code < 0x80 ? at : Math.max(at, text.length - text.slice(at).trimStart().length)
}

/** Returns the end of the input that a gap stands for without FX, and its number of characters. */
export function matchGap(gap: readonly LiteralNode[], text: string, start: number): { end: number; count: number } {
  let end = skipBlanks(text, start)
  let count = end - start
  for (let position = 0; position < gap.length && end < text.length; position++) {
    const literal = gap[position]
    // A letter needs no character of its own if the match already reaches past its position.
    if (!literal.quoted && isSeparator(literal.text, 0) ? !isSeparator(text, end) : count > position) continue
    end += text.codePointAt(end)! > 0xffff ? 2 : 1
    count++
  }
  return { end, count }
}

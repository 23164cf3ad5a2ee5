/**
 * A json value taken apart without losing its text: each node knows where it stands, so that json -> 'a' answers what
 * was written, blanks, number forms and repeated keys included.
 *
 * The text has been checked when it became a json value, so nothing is checked again.
 * Not here: jsonb (types/json/jsonb.ts), checking (types/json/json-parser.ts).
 */
import { reserve } from '../../../base/index.ts'
import { parseJson } from '../../types/json/json-parser.ts'

export type JsonNodeKind = 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null'

export interface JsonNode {
  readonly kind: JsonNodeKind
  readonly start: number
  readonly end: number
  /** Of an object, in written order, repeated ones too. */
  readonly keys: readonly string[]
  /** Of an object or array. */
  readonly items: readonly JsonNode[]
}

const nodeBytes = 96
const none: readonly never[] = []

/** Raises untranslatable_character for a NUL, which json may hold and no text: keys of indexes end with it. */
function stringOf(source: string): string {
  return source.includes('\\') ? (parseJson(source) as string) : source.slice(1, -1)
}

const endsScalar = (c: number): boolean => c <= 0x20 || c === 0x2c || c === 0x5d || c === 0x7d

/** The kind of the value that begins with a character. */
export function kindByFirst(c: string): JsonNodeKind {
  if (c === '{' || c === '[') return c === '{' ? 'object' : 'array'
  return c === '"' ? 'string' : c === 't' || c === 'f' ? 'boolean' : c === 'n' ? 'null' : 'number'
}

class NodeReader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  read(): JsonNode {
    reserve(nodeBytes)
    this.#blanks()
    const start = this.#at
    switch (this.#text[start]) {
      case '{':
        return this.#object(start)
      case '[':
        return this.#array(start)
      case '"':
        this.#string()
        return { kind: 'string', start, end: this.#at, keys: none, items: none }
      default:
        while (this.#at < this.#text.length && !endsScalar(this.#text.charCodeAt(this.#at))) this.#at++
        return { kind: kindByFirst(this.#text[start]), start, end: this.#at, keys: none, items: none }
    }
  }

  #blanks(): void {
    while (this.#text.charCodeAt(this.#at) <= 0x20) this.#at++
  }

  #string(): void {
    const text = this.#text
    let at = this.#at + 1
    while (at < text.length && text.charCodeAt(at) !== 0x22) at += text.charCodeAt(at) === 0x5c ? 2 : 1
    this.#at = at + 1
  }

  #object(start: number): JsonNode {
    const keys: string[] = []
    const items: JsonNode[] = []
    this.#at++
    this.#blanks()
    while (this.#text[this.#at] !== '}') {
      const from = this.#at
      this.#string()
      keys.push(stringOf(this.#text.slice(from, this.#at)))
      this.#blanks()
      this.#at++
      items.push(this.read())
      this.#separator()
    }
    this.#at++
    return { kind: 'object', start, end: this.#at, keys, items }
  }

  #array(start: number): JsonNode {
    const items: JsonNode[] = []
    this.#at++
    this.#blanks()
    while (this.#text[this.#at] !== ']') {
      items.push(this.read())
      this.#separator()
    }
    this.#at++
    return { kind: 'array', start, end: this.#at, keys: none, items }
  }

  #separator(): void {
    this.#blanks()
    if (this.#text[this.#at] === ',') {
      this.#at++
      this.#blanks()
    }
  }
}

export function readJsonText(text: string): JsonNode {
  return new NodeReader(text).read()
}

/** The node's text as written. */
export function sourceOf(text: string, node: JsonNode): string {
  return text.slice(node.start, node.end)
}

/** The node as SQL text: strings without quotes, null as NULL, everything else as written. */
export function textOf(text: string, node: JsonNode): string | null {
  if (node.kind === 'null') return null
  const source = sourceOf(text, node)
  return node.kind === 'string' ? stringOf(source) : source
}

/** The member of an object (the last one of that key), or undefined. */
export function memberOf(node: JsonNode, key: string): JsonNode | undefined {
  if (node.kind !== 'object') return undefined
  return node.items[node.keys.lastIndexOf(key)]
}

/** The element of an array, counted from the end when negative. */
export function elementOf(node: JsonNode, index: number): JsonNode | undefined {
  return node.kind === 'array' ? node.items.at(index) : undefined
}

/** Rules that keep each basic mechanism in one module. docs/contributing/code-map.md lists the mechanisms. */
import ts from 'typescript-6'
import { code, type Violation } from './rules.ts'

interface Rule {
  readonly what: string
  /** The files that implement the mechanism. */
  readonly owners: readonly string[]
  /** The folders that the rule applies to; by default all. */
  readonly within?: readonly string[]
  /** Returns the offsets of the violations. */
  find(text: string): number[]
}

const matches = (pattern: RegExp) => (text: string) => [...code(text).matchAll(pattern)].map(({ index }) => index)

/** The services whose bodies are binary, and which therefore use the transport directly. */
const binaryServices = ['Ended', 'Events', 'Exchange', 'Quorum', 'Relay', 'Snapshot', 'TableLocks', 'Transaction']

function nameOf(node: ts.Node): string | undefined {
  if (ts.isMethodDeclaration(node) || ts.isFunctionDeclaration(node)) return node.name?.getText()
  const isNamedArrow =
    ts.isArrowFunction(node) && (ts.isVariableDeclaration(node.parent) || ts.isPropertyDeclaration(node.parent))
  return isNamedArrow ? node.parent.name.getText() : undefined
}

/** Finds the timers whose callback is, or calls, the function that set them. */
function rearmingTimers(text: string): number[] {
  if (!text.includes('.after(')) return []
  const found: number[] = []
  const visit = (node: ts.Node, enclosing: readonly string[]): void => {
    if (ts.isCallExpression(node) && node.expression.getText().endsWith('.after') && node.arguments.length === 2) {
      const callback = node.arguments[1].getText()
      const rearms = (name: string) =>
        callback === name || new RegExp(`(?:this\\.|(?<![\\w.#]))${name}\\(`).test(callback)
      if (enclosing.some(rearms)) found.push(node.getStart())
    }
    const name = nameOf(node)
    node.forEachChild((child) => visit(child, name === undefined ? enclosing : [...enclosing, name]))
  }
  visit(ts.createSourceFile('x.ts', text, ts.ScriptTarget.Latest, true), [])
  return found
}

const rules: readonly Rule[] = [
  {
    what: 'a hand-written sleep: use sleep from io/timers.ts',
    owners: ['src/io/timers.ts'],
    find: matches(/new Promise(?:<\w+>)?\(\s*\((\w+)\) =>\s*[\w.#]+\.after\([^;]{1,200}?,\s*\1\s*,?\s*\)/g),
  },
  {
    what: 'a timer that sets itself again: use PeriodicTask, or repeat for one request',
    owners: ['src/io/timers.ts', 'src/io/periodic-task.ts'],
    find: rearmingTimers,
  },
  {
    what: "a yield past the scheduler: use the session's task, or Scheduler.pace",
    owners: [],
    within: ['src/sql/', 'src/operations/', 'src/models/', 'src/modes/', 'src/backup/'],
    find: matches(/\btasks\.yield\(/g),
  },
  {
    what: 'a hand-written backoff: use Backoff from io/timers.ts',
    owners: ['src/io/timers.ts'],
    find: matches(
      /(?:Ms|\bms) (?:\*= 2\b|\* 2 \*\* )|Math\.min\([^\n]*(?:\b2 \* [\w.#]*(?:Ms|\bms)\b|(?:Ms|\bms) \* 2\b)/g,
    ),
  },
  {
    what: 'a service without an Rpc definition: see cluster/rpc.ts',
    owners: [],
    find: matches(
      new RegExp(`\\.(?:onRequest\\(|request\\([^,]+,)\\s*service(?!(?:${binaryServices.join('|')})\\b)[A-Z]`, 'g'),
    ),
  },
  {
    what: 'another byte reader: use ByteReader from encoding',
    // A write set is decoded in place, on the path of every commit.
    owners: ['src/encoding/byte-reader.ts', 'src/encoding/write-set.ts'],
    find: matches(/\bvarint(?:\(\)| = \(\))(?:: number)? (?:=> )?\{/g),
  },
  {
    what: 'a job kind is registered by hand: list it in the jobKinds of a service',
    owners: ['src/database/open-database.ts'],
    find: matches(/\bjobs\.register\(/g),
  },
  {
    what: 'a test for time series or TTL: ask the table method',
    owners: ['src/sql/catalog/descriptors.ts'],
    within: ['src/sql/', 'src/operations/', 'src/database/'],
    find: matches(/\btimeSeries\b|'(?:time_column|ttl|expires_at)'/g),
  },
]

export function checkMechanisms(file: string, text: string): Violation[] {
  return rules
    .filter(
      ({ owners, within = ['src/'] }) => !owners.includes(file) && within.some((folder) => file.startsWith(folder)),
    )
    .flatMap(({ what, find }) => find(text).map((at) => ({ file, line: text.slice(0, at).split('\n').length, what })))
}

/** Records which fields of which node types the engine reads from its parse trees. */
import { readFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { getCallSites } from 'node:util'

/** The declared type of each field, by node type. */
export type Grammar = ReadonlyMap<string, ReadonlyMap<string, string>>

const sourceLines = new Map<string, string[]>()

/** Generic walkers, copies and the syntax check visit every field without naming it. */
function namesField({ scriptName, lineNumber }: { scriptName: string; lineNumber: number }, name: string): boolean {
  if (!scriptName.startsWith('file:')) return false
  if (!sourceLines.has(scriptName)) sourceLines.set(scriptName, readFileSync(new URL(scriptName), 'utf8').split('\n'))
  const line = sourceLines.get(scriptName)![lineNumber - 1]
  const access = `(?<!\\.)\\.${name}\\b`
  const destructuring = `(^|[{,]) +${name}(,|:| =| })`
  return new RegExp(`${access}|${destructuring}`).test(line)
}

/** Returns a set that gains `Type.field` at each read by name, also of an absent field, until the test ends. */
export function recordFieldReads(t: TestContext, grammar: Grammar): ReadonlySet<string> {
  const reads = new Set<string>()
  const observe = (value: unknown, type: string): unknown => {
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map((item) => observe(item, type.replace('[]', '')))
    const fields = grammar.get(type)
    // The key of a wrapper is the type of its node.
    const children = Object.entries(value).map(([name, child]) => [name, observe(child, fields?.get(name) ?? name)])
    if (fields === undefined) return Object.fromEntries(children)
    return new Proxy(Object.fromEntries(children), {
      get(node, name: string) {
        if (fields.has(name) && !reads.has(`${type}.${name}`) && namesField(getCallSites(2)[1], name))
          reads.add(`${type}.${name}`)
        return node[name]
      },
    })
  }
  // The parser returns its trees as JSON.
  const { parse } = JSON
  t.mock.method(JSON, 'parse', (...args: Parameters<typeof parse>) => {
    const value = parse(...args)
    return value?.stmts === undefined ? value : observe(value, 'ParseResult')
  })
  return reads
}

/**
 * The failure that each plant expects of its directed test. A test that merely breaks, say because the edit throws a TypeError,
 * has not detected the bug. expected-failures.tsv has a plant's name and a part of the failure's description on each line.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const table = join(import.meta.dirname, 'expected-failures.tsv')
const temporaryPath = new RegExp(`${RegExp.escape(tmpdir())}/\\S+`, 'g')
/** The error of the tests that follow the expected failure. */
export const notRun = 'not run, since the bug is found'

export function readExpectations(): Map<string, string> {
  const lines = readFileSync(table, 'utf8').split('\n').filter(Boolean)
  return new Map(lines.map((line) => line.split('\t') as [string, string]))
}

/** Returns the error's code and message on one line. For an assertion, a second line has its source text. */
export function describeFailure(error: unknown): string {
  const { code, name, message = error, stack = '', cause } = Object(error)
  // A random test wraps its failure in an error that says how to replay it.
  if (code === undefined && cause !== undefined && /replay: /.test(message)) return describeFailure(cause)
  const summary = `${code ?? name}: ${message}`
    .replace(/\s+/g, ' ')
    .replace(/ seed \S+:|(?<= waited) \d+ ms/, '')
    .replace(temporaryPath, 'PATH')
  const frame = /^ +at .*(file:\S+):(\d+):\d+/m.exec(stack)
  if (frame === null || !summary.startsWith('ERR_ASSERTION: ')) return summary
  const lines = readFileSync(new URL(frame[1]), 'utf8')
    .split('\n')
    .slice(Number(frame[2]) - 1)
  return `${summary}\n${lines[0].trim()}${lines[0].endsWith('(') ? lines[1].trim() : ''}`
}

export function isExpected(failure: string, expectation: string | undefined): boolean {
  return expectation !== undefined && failure.includes(expectation)
}

/** Returns the part of a description that every run repeats. Undefined for the errors of a broken edit. */
export function expectationOf(failure: string): string | undefined {
  if (/^(TypeError|ReferenceError|SyntaxError|ERR_MODULE_NOT_FOUND):/.test(failure)) return undefined
  const [summary, assertion] = failure.split('\n')
  return assertion ?? /^\S+\D{0,100}/.exec(summary)![0].trim()
}

export function recordExpectation(plant: string, expectation: string): void {
  const lines = [...readExpectations().set(plant, expectation)].map((cells) => `${cells.join('\t')}\n`)
  writeFileSync(table, lines.sort().join(''))
}

/** Validates the JSON of a `ResumeRequest`, which any client can send. */
import { DbError } from '../../../base/index.ts'
import { maxFormer, maxTickets, type ResumeRequest } from '../../ports/failover-protocol.ts'

type Test = (value: unknown) => boolean

const text: Test = (value) => typeof value === 'string' && !value.includes('\0')
const flag: Test = (value) => typeof value === 'boolean'
const integer: Test = Number.isSafeInteger
const nothing: Test = (value) => value === null
const either =
  (...tests: Test[]): Test =>
  (value) =>
    tests.some((test) => test(value))
const list =
  (test: Test, most = Number.POSITIVE_INFINITY): Test =>
  (value) =>
    Array.isArray(value) && value.length <= most && value.every(test)
const pair =
  (first: Test, second: Test): Test =>
  (value) =>
    Array.isArray(value) && first(value[0]) && second(value[1])

function record(required: Record<string, Test>, optional: Record<string, Test>): Test {
  return (value) => {
    if (typeof value !== 'object' || value === null) return false
    const fields = value as Record<string, unknown>
    return Object.entries({ ...optional, ...required }).every(([name, test]) =>
      fields[name] === undefined ? name in optional : test(fields[name]),
    )
  }
}

const statement = record({ text, types: list(integer, 0xffff) }, { source: text, columns: text, micros: integer })
const settings = list(pair(text, text))
const statements = list(pair(text, either(nothing, statement)))
const image = record(
  {},
  { settings, defaults: settings, roles: pair(integer, integer), statements, channels: list(text), sealed: text },
)
const request = record(
  { statements: list(either(nothing, statement)), ageMs: Number.isFinite, isCancelled: flag, mayPlan: flag },
  { token: text },
)
const block = record({ tickets: list(text, maxTickets) }, { obstacle: text })
const isValid = record({ image, former: list(pair(integer, integer), maxFormer) }, { request, block, failsBlock: flag })

export function readResumeRequest(json: string): ResumeRequest {
  try {
    const value = JSON.parse(json)
    if (isValid(value)) return value
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new DbError('protocol_violation', 'the request to resume a session is malformed', {
    hint: 'Send the values that the server has reported, unchanged.',
  })
}

/** JSON Schema drafts and limits, and exact numbers in events. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { ask, openTestPort, post, put } from './port.ts'

const port = await openTestPort()
after(() => port.close())
let databases = 0

async function create(schema?: object): Promise<string> {
  const db = `${port.url}/db/d${++databases}`
  const { status, text } = await put(db, { schema })
  assert.equal(status, 201, text)
  return `${db}/e`
}

const send = (url: string, type: string, body: string) =>
  ask(url, { method: 'POST', headers: { 'content-type': `application/${type}` }, body })

const cases: [schema: object, valid: unknown, invalid: unknown][] = [
  [{ $schema: 'http://json-schema.org/draft-04/schema#', id: 'a', maximum: 5, exclusiveMaximum: true }, 4, 5],
  [{ $schema: 'http://json-schema.org/draft-06/schema#', exclusiveMaximum: 5, if: false, else: false }, 4, 5],
  [{ $schema: 'https://json-schema.org/draft-07/schema', if: { const: 4 }, else: false }, 4, 5],
  [{ $schema: 'https://json-schema.org/draft/2019-09/schema', items: [true], unevaluatedItems: false }, [1], [1, 2]],
  [{ prefixItems: [true], items: false }, [1], [1, 2]],
  [{ multipleOf: 0.01 }, 19.99, 19.991],
  [{ multipleOf: 1e-8 }, -1e30, 1e-9],
  [{ $async: true, type: 'object' }, {}, 1],
  [{ $async: true, $ref: '#/$defs/enum', $defs: { enum: { $async: true, type: 'object' } } }, {}, 1],
  [{ properties: { $async: { const: { $async: 1 } } } }, { $async: { $async: 1 } }, { $async: {} }],
]
for (const [schema, valid, invalid] of cases)
  test(JSON.stringify(schema), async () => {
    const events = await create(schema)
    assert.equal((await post(events, [valid])).status, 201)
    const { body } = await send(events, 'x-ndjson', `${JSON.stringify(valid)}\n\n${JSON.stringify(invalid)}\n`)
    assert.deepEqual([body.code, body.where], ['event_schema_violation', 'line 3 of the body'])
  })

test('validation that would not end is stopped', async () => {
  const twice = (i: number) => ({ allOf: Array(2).fill({ $ref: `#/$defs/${i + 1}` }) })
  const $defs = { ...Array.from({ length: 50 }, (_, i) => twice(i)), 50: { minLength: 1 } }
  for (const schema of [{ pattern: '^(\\w+\\s?)*$' }, { $ref: '#/$defs/0', $defs }, { allOf: [{ $ref: '#' }] }])
    assert.equal((await post(await create(schema), `${'a'.repeat(60)}!`)).body.code, 'program_limit_exceeded')
  assert.deepEqual(port.errors, [])
})

test('a schema that would not compile after a restart is rejected', async () => {
  assert.equal(
    (await send(`${port.url}/db/huge`, 'json', '{"schema":{"maximum":1e400}}')).body.code,
    'invalid_schema_definition',
  )
})

test('envelopes keep numbers digit for digit', async () => {
  const events = await create()
  for (const value of ['9007199254740993', '1e400', '-0', '{"value":[1.10,"}\\",1"]}']) {
    const envelope = ` {"value":0, "val\\u0075e" : ${value} ,"at":1} `
    for (const [type, body] of [
      ['json', envelope],
      ['json', `[${envelope}]\n`],
      ['ndjson', envelope],
    ]) {
      const [key] = (await send(events, `vnd.lattice.events+${type}`, body)).body.keys
      assert.equal((await ask(`${events}/${key}`)).text, value)
    }
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Effort, withEffort } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { type TokenQuery, textSearch } from '../indexes/inverted/token-query.ts'
import { builtinType } from '../types/registry.ts'
import { join, type QueryNode, TsQuery } from '../types/string/tsquery.ts'
import { placeOf, Term, TsVector, vectorOf } from '../types/string/tsvector.ts'
import type { Type } from '../types/type.ts'
import { stemEnglish } from './english.ts'
import { matches } from './match.ts'
import { readTokens } from './tokens.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const vectorType = builtinType(3614)
const queryType = builtinType(3615)

const word = fc.constantFrom('a', 'ab', 'abc', 'b', 'ba', 'é')
const place = fc.tuple(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 0, max: 3 })).map(([p, w]) => placeOf(p, w))
const vectors: fc.Arbitrary<TsVector> = fc
  .array(fc.tuple(word, fc.array(place, { maxLength: 4 })), { maxLength: 5 })
  .map((found) => vectorOf(new Map(found)))

const plain = { noNullPrototype: true } as const
const { node } = fc.letrec<{ node: QueryNode }>((tie) => ({
  node: fc.oneof(
    { maxDepth: 4 },
    fc.record(
      {
        kind: fc.constant('word' as const),
        text: word,
        weights: fc.constantFrom(0, 0, 8, 3),
        prefix: fc.boolean(),
      },
      plain,
    ),
    fc.record({ kind: fc.constant('not' as const), arg: tie('node') }, plain),
    fc
      .tuple(fc.constantFrom('and', 'or', 'phrase'), tie('node'), tie('node'), fc.integer({ min: 0, max: 3 }))
      .map(([kind, left, right, distance]) =>
        join(kind as 'and', left, right, (kind as string) === 'phrase' ? distance : 0),
      ),
  ),
}))
const queries = node.map((root) => new TsQuery(root))

function survives(type: Type, value: unknown): void {
  const out = new ByteWriter()
  type.encode(value, out)
  const text = type.format(value, undefined as never)
  const parts = (one: unknown): unknown => (one instanceof TsVector ? [one.length, one.words, one.places] : one)
  assert.deepEqual(parts(type.decode(out.copy(), 0, out.length)), parts(value))
  assert.equal(type.format(type.parse(text, -1, undefined as never), undefined as never), text)
  const key = new ByteWriter()
  type.encodeKey(value, key)
  const { length } = key
  key.u32(0xffffffff)
  assert.equal(type.skipKey(key.copy(), 0), length)
}

test('vectors and queries survive their texts, their bytes and their keys', async () => {
  await fc.assert(fc.property(vectors, (v) => survives(vectorType, v)))
  await fc.assert(fc.property(queries, (q) => survives(queryType, q)))
})

function stored(vector: TsVector): TsVector {
  const out = new ByteWriter()
  vectorType.encode(vector, out)
  return vectorType.decode(out.copy(), 0, out.length)
}

test('a stored vector finds the lexemes of a decoded one, also where positions look like letters or ends of words', async () => {
  const word = fc.string({ unit: fc.constantFrom(...'\x01abé'), minLength: 1, maxLength: 4 })
  const places = fc.array(fc.constantFrom(1, 2, 0x61, 0x100, 0x200, 0x4001, 0x6100, 0x6162, 0xc3a9), { maxLength: 4 })
  const entries = fc.array(fc.tuple(word, places), { maxLength: 100, size: 'max' })
  await fc.assert(
    fc.property(entries, word, fc.boolean(), (entries, text, isPrefix) => {
      const vector = vectorOf(new Map(entries))
      const found = (one: TsVector): unknown[] => one.lexemes(new Term(text, isPrefix)).map((lexeme) => lexeme.places)
      assert.deepEqual(found(stored(vector)), found(vector))
    }),
    { numRuns: 2000 },
  )
})

test('a lookup in a stored vector skips most words', () => {
  const vector = stored(vectorOf(new Map(Array.from({ length: 10_000 }, (_, i) => [`w${i}`, [1 + i]]))))
  withEffort(() => {
    assert.deepEqual(vector.lexemes(new Term('w9998', false))[0].places, [9999])
    assert.ok(Effort.current().steps < 10)
  })
})

test('bytes that are none are refused', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 24 }), fc.constantFrom(vectorType, queryType), (bytes, type) => {
      try {
        type.format(type.decode(bytes, 0, bytes.length), undefined as never)
      } catch (error) {
        assert.match(String(error), /invalid ts/)
      }
    }),
  )
})

function finds(query: TokenQuery, tokens: readonly string[]): boolean {
  const has = (part: TokenQuery): boolean => finds(part, tokens)
  if (query.kind === 'any') return query.parts.some(has)
  if (query.kind === 'all') return query.parts.every(has) && !query.without.some(has)
  return tokens.some((token) => (query.kind === 'prefix' ? token.startsWith(query.token) : token === query.token))
}

test('an index search finds every document that matches, and an exact one no other', async () => {
  let [matching, exact] = [0, 0]
  await fc.assert(
    fc.property(vectors, queries, (v, q) => {
      const { query, isExact } = textSearch(q.root!, 0)
      const isMatch = matches(v, q)
      matching += Number(isMatch)
      exact += Number(isExact)
      if (isMatch || isExact)
        assert.equal(
          finds(query, ['', ...v.words]),
          isMatch,
          `${vectorType.format(v, undefined as never)} @@ ${JSON.stringify(q)}`,
        )
    }),
    { numRuns: 2000 },
  )
  assert.ok(matching > 100 && exact > 20)
})

test('tokens are the whole text, in order', async () => {
  const part = fc.constantFrom(
    'foo',
    'a1',
    '12',
    '.',
    '-',
    '/',
    '@',
    '_',
    '://',
    '<b>',
    '&amp;',
    ' ',
    'é',
    '.com',
    '~',
    '+',
  )
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 12 }), (parts) => {
      const text = parts.join('')
      let read = ''
      // Of hyphenated words and of URLs there are the parts, too.
      readTokens(text, (kind, token) => {
        if (![5, 15, 16, 17].includes(kind)) read += token
      })
      assert.equal(read, text)
    }),
  )
})

test('endings go only where enough is left of the word', () => {
  for (const [words, stem] of [
    ['relate related relating relational', 'relat'],
    ['hop hops hopped hopping', 'hop'],
    ['hope hoped hoping hopes', 'hope'],
    ['happy happiness', 'happi'],
    ['generous generously', 'generous'],
    ['sing sings singing', 'sing'],
    ['bed', 'bed'],
    ['constructor', 'constructor'],
  ])
    for (const word of words.split(' ')) assert.equal(stemEnglish(word), stem, word)
})

/** Any table, written in any supported dialect, imports with equal values or is refused with the cause. SEED replays one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releaseTest } from '../../../test/scale.ts'
import { DbError, open } from '../../client/index.ts'
import { SimRandom } from '../../testing/sim-random.ts'
import { type FileImportOptions, importFile } from './file-command.ts'

/** A value as PostgreSQL prints it, and as the file has it. */
type Cell = readonly [value: string, written: string] | null
type Options = Required<Pick<FileImportOptions, 'delimiter' | 'quote' | 'decimal' | 'dates' | 'header' | 'skip'>>

const fragments = [
  'Ann',
  'Zoë',
  '日本',
  ' ',
  '"',
  '""',
  "'",
  ',',
  ';',
  '\t',
  '|',
  '\n',
  '\r\n',
  '\\',
  '#',
  'N/A ',
  '1.5',
  '{',
]

function columnKinds(random: SimRandom, { decimal, dates }: Options): [type: string, make: () => Cell][] {
  const n = (from: number, to: number): number => from + random.below(to - from + 1)
  const two = (from: number, to: number): string => String(n(from, to)).padStart(2, '0')
  const same = (text: string): Cell => [text, text]
  const [mark, group] = decimal === 'point' ? ['.', random.pick(['', ',', "'"])] : [',', random.pick(['', '.', ' '])]
  const number = (whole: number, fraction: string): Cell => [
    `${whole}${fraction && `.${fraction}`}`,
    `${String(whole).replace(/\B(?=(\d{3})+$)/g, group)}${fraction && mark + fraction}`,
  ]
  const isIso = random.chance(0.4)
  const date = (y: number, m: string, d: string): Cell => [
    `${y}-${m}-${d}`,
    isIso ? `${y}-${m}-${d}` : dates === 'dmy' ? `${d}/${m}/${y}` : `${m}/${d}/${y}`,
  ]
  const noise = (): string => Array.from({ length: n(0, 2) }, () => random.pick(fragments)).join('')
  return [
    ['text', () => same(`${noise()}x${noise()}`)],
    ['text', () => same(random.pick(['Oslo', 'New York', 'name', 'Total']))],
    ['text', () => same([n(10, 250), n(100, 255), n(100, 255), n(100, 255)].join('.'))],
    ['text', () => same(`${n(2020, 2026)}.${n(1, 12)}.${n(1, 28)}`)],
    ['text', () => same(`0${n(1000, 9999)}`)],
    ['text', () => same(`${n(200, 999)} ${n(100, 999)} ${n(100, 999)}`)],
    ['text', () => same(`${n(1, 99)}E${n(1, 9)}`)],
    ['bigint', () => number(n(-20, 10 ** n(1, 8)), '')],
    ['numeric', () => number(n(0, 10 ** n(1, 5)), String(n(1, 999)))],
    ['date', () => date(n(1990, 2030), two(1, 12), two(1, 28))],
    ['boolean', () => same(random.pick(['true', 'false']))],
  ]
}

function drawFile(random: SimRandom) {
  const delimiter = random.pick([',', ',', ';', '\t', '|'])
  const quote = /[\t|]/.test(delimiter) && random.chance(0.5) ? 'none' : random.chance(0.1) ? 'single' : 'double'
  const isJson = random.chance(0.2)
  const header = isJson || random.chance(0.8)
  const names = ['name', 'City', 'Unit Price', 'd', 'e'].slice(0, 1 + random.below(5))
  const titles =
    header && names.length > 1 && random.chance(0.3) ? ['Sales report', ''].slice(0, 1 + random.below(2)) : []
  const options: Options = {
    delimiter,
    quote,
    header,
    skip: titles.length,
    decimal: random.pick(['point', 'comma']),
    dates: random.pick(['dmy', 'mdy']),
  }
  const columns = names.map(() => random.pick(columnKinds(random, options)))
  const needsQuotes = (text: string): boolean => text.includes(delimiter) || /[\r\n]/.test(text)
  const nulls = random.pick([0, 0.1, 0.5])
  const draw = (make: () => Cell): Cell => {
    const cell = make()!
    return quote === 'none' && needsQuotes(cell[1]) ? draw(make) : cell
  }
  const rows = Array.from({ length: 1 + random.below(7) }, () =>
    columns.map(([, make]) => (random.chance(nulls) ? null : draw(make))),
  )
  const type = names.map((name, i) => [header ? name : `column${i + 1}`, columns[i][0]] as const)
  if (isJson) {
    const member = (cell: Cell, i: number): string =>
      `"${names[i]}": ${cell && (/text|date/.test(columns[i][0]) ? JSON.stringify(cell[0]) : cell[0])}`
    const objects = rows.map((row) => `{${row.map(member)}}`)
    return {
      name: 't.json',
      rows,
      text: random.chance(0.5) ? `[${objects}]` : objects.join('\n'),
      least: {},
      all: { type },
    }
  }
  const [q, quotesAll] = [quote === 'single' ? "'" : '"', random.chance(0.2)]
  const field = (text?: string): string =>
    text !== undefined && quote !== 'none' && (quotesAll || needsQuotes(text) || text.includes(q))
      ? q + text.replaceAll(q, q + q) + q
      : (text ?? '')
  const lines = [...(header ? [names] : []), ...rows.map((row) => row.map((cell) => cell?.[1]))].map((row) =>
    row.map(field).join(delimiter),
  )
  const padding = random.pick(['', delimiter.repeat(names.length - 1)])
  const text = [...titles.map((title) => title + padding), ...lines, ''].join(random.pick(['\n', '\r\n', '\r']))
  const looksPadded =
    padding !== '' && titles.includes('') && names.length > 2 && rows.at(-1)!.every((cell) => cell === null)
  // No reader can detect these: the file is also another table in the default dialect.
  const least: FileImportOptions = {
    ...(!header && { header, ...(names.length === 1 && { delimiter }) }),
    ...(quote === 'single' && { quote }),
    ...(looksPadded && { filler: 'keep' }),
  }
  return { name: 't.txt', rows, text, least, all: { ...options, type, filler: 'keep' } as const }
}

async function checkFiles(count: number): Promise<void> {
  await using db = await open(':memory:')
  const seeds = process.env.SEED ? [process.env.SEED] : Array.from({ length: count }, (_, i) => `${i}`)
  let refused = 0
  for (const seed of seeds) {
    const random = new SimRandom(seed)
    const { name, rows, text, least, all } = drawFile(random)
    const bytes = random.pick([
      Buffer.from(text),
      Buffer.from(`\ufeff${text}`),
      Buffer.from(`\ufeff${text}`, 'utf16le'),
    ])
    const middle = random.below(bytes.length)
    const file = { name, bytes: () => [bytes.subarray(0, middle), bytes.subarray(middle)] }
    for (const options of [least, all]) {
      const context = `SEED=${seed}: ${JSON.stringify([text, options])}`
      const error = await importFile(db, file, options, () => {}).catch((cause: unknown) => cause)
      if (error !== undefined) {
        assert.ok(error instanceof DbError && /--[a-z]/.test(error.hint ?? ''), `${context} ${error}`)
        assert.ok(options === least || rows.flat().every((cell) => cell === null), `${context} ${error}`)
        refused++
        continue
      }
      const found = await db.sql`select array(select value from json_each_text(to_json(t))) as cells from t`
      await db.query('drop table t')
      // Without its type, a column may stay as it is written.
      const isKept = (i: number): boolean =>
        options === least && rows.every((row, r) => found[r]?.cells[i] === (row[i]?.[1] ?? null))
      const expected = rows.map((row) => row.map((cell, i) => cell?.[Number(isKept(i))] ?? null))
      assert.deepEqual(
        found.map(({ cells }) => cells),
        expected,
        context,
      )
    }
  }
  assert.ok(refused <= Math.ceil(seeds.length / 2), `${refused} files were refused`)
}

test('a table in any dialect imports with equal values, or is refused with the cause', () => checkFiles(100))

releaseTest('the same with more files', () => checkFiles(2000))

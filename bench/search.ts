/**
 * Vector search for tenants under a row security policy, beside pgvector, and ranked text search, beside PostgreSQL 18.
 *
 *   npm run bench -- --only search -- [--only synthetic,real,text] [--rows N] [--systems standalone,three-nodes]
 *
 * pgvector runs with iterative scans, at the least `hnsw.ef_search` that reaches our recall, or exactly if that is faster.
 * The real vectors embed sentences of this repository with all-MiniLM-L6-v2, and are kept in .tmp.
 */
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import { startSource } from '../test/recovery/postgres-source.ts'
import { Draw } from '../test/sql/differential/random.ts'
import { percentile, type SystemName } from './figures.ts'
import { Options, Report } from './report.ts'
import { startSystem } from './systems.ts'

const options = new Options(process.argv.slice(2))
const report = new Report()
const root = join(import.meta.dirname, '..')
const draw = new Draw(1)
const questionCount = 40

interface Vectors {
  readonly vectors: readonly number[][]
  readonly questions: readonly number[][]
}

/** 100 topics in 64 dimensions. */
function synthetic(): Vectors {
  const noise = (): number[] => Array.from({ length: 64 }, () => draw.next() - draw.next())
  const topics = Array.from({ length: 100 }, noise)
  const some = (length: number): number[][] =>
    Array.from({ length }, () => draw.of(topics)).map((topic) =>
      noise().map((x, i) => +(topic[i] + 0.7 * x).toFixed(3)),
    )
  return { vectors: some(options.number('rows', 100_000)), questions: some(questionCount) }
}

async function real(): Promise<Vectors> {
  const file = join(root, '.tmp/embeddings.json')
  if (!existsSync(file)) {
    const text = globSync('docs/**/*.md', { cwd: root })
      .sort()
      .map((name) => readFileSync(join(root, name), 'utf8'))
    const sentences = [...new Set(text.join('\n').split(/(?<=\.)\s+|\n|\|/))].filter(({ length }) => length > 40)
    const library = '@huggingface/transformers'
    const embed = await (await import(library)).pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', {
      dtype: 'q8',
    })
    const all: number[][] = []
    for (const sentence of sentences.slice(0, 5000 + questionCount))
      all.push([...(await embed(sentence, { pooling: 'mean', normalize: true })).data].map((x) => +x.toFixed(5)))
    mkdirSync(join(root, '.tmp'), { recursive: true })
    writeFileSync(file, JSON.stringify(all))
  }
  const vectors: number[][] = JSON.parse(readFileSync(file, 'utf8'))
  return {
    questions: Array.from({ length: questionCount }, () => vectors.splice(draw.below(vectors.length), 1)[0]),
    vectors,
  }
}

function cosine(a: readonly number[], b: readonly number[]): number {
  let [product, squareA, squareB] = [0, 0, 0]
  for (let i = 0; i < a.length; i++) {
    product += a[i] * b[i]
    squareA += a[i] * a[i]
    squareB += b[i] * b[i]
  }
  return product / Math.sqrt(squareA * squareB)
}

/** A clustered tenant has the rows nearest to some row, wherever the questions are. */
const tenants = [50, 10, 2, 1, 0.1, -20, -5, -0.5].map((percent) => ({
  share: Math.abs(percent) / 100,
  isClustered: percent < 0,
  name: `${percent < 0 ? 'clustered ' : ''}tenant of ${Math.abs(percent)} %`,
}))

/** Returns each row's tenant. The remaining rows belong to one more. */
function ownersOf({ vectors }: Vectors): number[] {
  const owners = vectors.map(() => tenants.length)
  for (const [tenant, { share, isClustered }] of [...tenants.entries()].reverse()) {
    const middle = draw.of(vectors)
    const free = [...owners.keys()].filter((id) => owners[id] === tenants.length)
    const ranked = free
      .map((id) => [id, isClustered ? -cosine(middle, vectors[id]) : draw.next()])
      .sort((a, b) => a[1] - b[1])
    for (const [id] of ranked.slice(0, Math.round(share * vectors.length))) owners[id] = tenant
  }
  return owners
}

/** Returns the mean milliseconds of the median round after the first half, and the ids of each statement's rows. */
async function measure(
  db: pg.Client,
  text: string,
  values: readonly string[],
): Promise<{ ms: number; ids: number[][] }> {
  const ids: number[][] = []
  const rounds: number[] = []
  for (
    const start = performance.now();
    rounds.length < 2 || (rounds.length < 60 && performance.now() - start < 1500);
  ) {
    const began = performance.now()
    for (const [i, value] of values.entries()) ids[i] = (await db.query(text, [value])).rows.map(({ id }) => id)
    rounds.push((performance.now() - began) / values.length)
  }
  return { ms: percentile(rounds.slice(rounds.length >> 1), 0.5), ids }
}

type Ours = readonly (readonly [name: string, db: pg.Client])[]

async function vectorSearch(title: string, data: Vectors, ours: Ours, peer: pg.Client): Promise<void> {
  const { vectors, questions } = data
  const owners = ownersOf(data)
  for (const db of [peer, ...ours.map(([, db]) => db)]) {
    await db.query(
      `reset role; drop table if exists chunk; create table chunk (id int primary key, tenant int, v vector(${vectors[0].length}))`,
    )
    for (let at = 0; at < vectors.length; at += 1000)
      await db.query(
        'insert into chunk select $1::int + n - 1, t, v::vector from unnest($2::int[], $3::text[]) with ordinality u (t, v, n)',
        [at, owners.slice(at, at + 1000), vectors.slice(at, at + 1000).map((v) => JSON.stringify(v))],
      )
    await db.query(`create index on chunk (tenant); create index on chunk using hnsw (v vector_cosine_ops); grant select on chunk to member;
      alter table chunk enable row level security; create policy own on chunk using (tenant = current_setting('app.tenant')::int)`)
    for (const command of ['vacuum analyze chunk', 'checkpoint', 'set role member']) await db.query(command)
  }
  const texts = questions.map((question) => JSON.stringify(question))
  for (const [tenant, { name }] of tenants.entries()) {
    const own = [...owners.keys()].filter((id) => owners[id] === tenant)
    const exact = questions.map((question) => {
      const ranked = own.map((id) => [id, cosine(question, vectors[id])]).sort((a, b) => b[1] - a[1])
      return ranked.slice(0, 10).map(([id]) => id)
    })
    const search = async (db: pg.Client, distance = 'v <=> $1'): Promise<{ ms: number; recall: number }> => {
      await db.query(`set app.tenant = '${tenant}'`)
      const { ms, ids } = await measure(db, `select id from chunk order by ${distance} limit 10`, texts)
      return {
        ms,
        recall: exact.flatMap((right, i) => right.filter((id) => ids[i].includes(id))).length / exact.flat().length,
      }
    }
    const results = []
    for (const [, db] of ours) results.push(await search(db))
    const wanted = Math.min(...results.map(({ recall }) => recall))
    let best = { ...(await search(peer, '(v <=> $1) + 0')), way: 'exact' }
    for (const effort of [40, 80, 160, 320, 640, 1000]) {
      await peer.query(
        `set hnsw.iterative_scan = strict_order; set hnsw.max_scan_tuples = 1000000; set hnsw.ef_search = ${effort}`,
      )
      const result = await search(peer)
      if (result.ms < best.ms && result.recall >= wanted) best = { ...result, way: `ef_search ${effort}` }
      if (result.ms >= best.ms) break
    }
    for (const [i, { ms, recall }] of results.entries()) {
      const row = `${title}, ${name}${ours[i][0]}`
      report.note(`${row}: recall ${recall}, pgvector (${best.way}) ${best.recall}`)
      report.row({ row, ours: ms, peer: best.ms, peerName: 'pgvector', unit: 'ms', higherIsBetter: false })
      report.row({
        row: `${row}: recall@10`,
        ours: 100 * recall,
        peer: 100 * best.recall,
        peerName: 'pgvector',
        unit: '%',
        higherIsBetter: true,
      })
    }
  }
}

/** 20,000 texts of 80 words, by Zipf's law. */
async function textSearch(ours: Ours, peer: pg.Client): Promise<void> {
  const wordOf = (rank: number): string =>
    `${((rank * 7919) % 46_656).toString(36).replace(/\d/g, (d) => `z${'abcdefghij'[+d]}`)}ko`
  const bodies = Array.from({ length: 20_000 }, () =>
    Array.from({ length: 80 }, () => wordOf(Math.floor(30_000 ** draw.next()))).join(' '),
  )
  for (const db of [peer, ...ours.map(([, db]) => db)]) {
    await db.query(
      "reset role; create table post (id serial primary key, body text, words tsvector generated always as (to_tsvector('english', body)) stored)",
    )
    for (let at = 0; at < bodies.length; at += 1000)
      await db.query('insert into post (body) select unnest($1::text[])', [bodies.slice(at, at + 1000)])
    for (const command of ['create index on post using gin (words)', 'vacuum analyze post', 'checkpoint'])
      await db.query(command)
  }
  const queries = { 'a common word': [30], 'a rare word': [2000], 'two words': [10, 40] }
  for (const rank of ['ts_rank', 'ts_rank_cd'])
    for (const [name, ranks] of Object.entries(queries)) {
      const sql = `select id from post, websearch_to_tsquery('english', $1) q where words @@ q order by ${rank}(words, q) desc, id limit 10`
      const values = Array.from({ length: 20 }, (_, i) => ranks.map((first) => wordOf(first + i)).join(' '))
      const theirs = await measure(peer, sql, values)
      for (const [system, db] of ours) {
        const { ms, ids } = await measure(db, sql, values)
        if (String(ids) !== String(theirs.ids)) throw new Error(`${rank} of ${name}: the results differ`)
        report.row({
          row: `${rank} of ${name}${system}`,
          ours: ms,
          peer: theirs.ms,
          peerName: 'PostgreSQL 18',
          unit: 'ms',
          higherIsBetter: false,
        })
      }
    }
}

await using cleanup = new AsyncDisposableStack()

async function connect(url: string): Promise<pg.Client> {
  const db = cleanup.adopt(new pg.Client(url), (client) => client.end())
  await db.connect()
  await db.query(
    "create extension vector; create role member; set work_mem = '64MB'; set maintenance_work_mem = '1GB'; set jit = off",
  )
  return db
}

const peer = await connect(cleanup.use(await startSource(18)).url())
await peer.query('set max_parallel_workers_per_gather = 0')
const ours: Ours[number][] = []
for (const name of (options.text('systems') ?? 'standalone').split(',') as SystemName[])
  ours.push([name === 'standalone' ? '' : `, ${name}`, await connect(cleanup.use(await startSystem(name)).url)])
const parts = (options.text('only') ?? 'synthetic,real,text').split(',')
if (parts.includes('synthetic')) await vectorSearch('synthetic', synthetic(), ours, peer)
if (parts.includes('real')) await vectorSearch('MiniLM', await real(), ours, peer)
if (parts.includes('text')) await textSearch(ours, peer)

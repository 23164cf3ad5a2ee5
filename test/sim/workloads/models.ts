/**
 * Transactions that record one id in every data model, and statements that read a group's ids from all of them through
 * their indexes. Every read must find the same ids in each model.
 */
import { checkWrites, type UniqueWrite } from '../checkers/writes.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

type Reading = Record<string, number[]>

const groups = 4
const sources = {
  documents: `select id::int from parcel where lattice_document_key(doc, 'group') = to_jsonb($1::int)`,
  'key-value': `select value::int from label where key >= $1::int || '/' and key < $1::int || '0'`,
  graph: `select * from graph_query('routes', $$ MATCH ({id: $depot})-[*1..2]->(b) RETURN DISTINCT b.id $$, depot => -1 - $1::int)`,
  'time series': 'select id from scan where lane = $1',
  geospatial: 'select id from stop where place && ST_MakeEnvelope($1 - 0.5, -90, $1 + 0.5, 90)',
}
const readAll = `select ${Object.entries(sources)
  .map(([model, query]) => `array(${query} order by 1) as "${model}"`)
  .join(', ')}`
const end = (column: string) => ({ label: 'Stop', column })
const graph = {
  vertices: { Stop: { table: 'stop' } },
  edges: { LEG: { table: 'leg', source: end('a'), target: end('b') } },
}

export class Models implements Workload {
  readonly name = 'models'
  readonly weight = 1
  readonly setup =
    `create table parcel (doc jsonb not null, id jsonb generated always as (doc -> '_id') stored primary key);
    create index on parcel (lattice_document_key(doc, 'group'));
    create table label (key text collate "C" primary key, value jsonb not null) with (ttl = '1 day');
    create table scan (time timestamptz, id int, lane int) with (time_column = 'time');
    create extension postgis;
    create table stop (id int primary key, place geometry);
    create index on stop using gist (place);
    create table leg (a int references stop, b int references stop, primary key (a, b));
    insert into stop select generate_series(${-groups}, -1);
    select lattice_create_graph('routes', '${JSON.stringify(graph)}');`
  readonly #bench: Bench
  readonly #writes: UniqueWrite[] = []
  readonly #violations: Violation[] = []

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step({ client, node, random }: Turn): Promise<void> {
    const bench = this.#bench
    const group = random.below(groups)
    if (random.below(2) === 0) {
      const { times, result } = await bench.operate(this.name, node, () =>
        node.client!.query<Reading>(readAll, [group]),
      )
      if (result !== undefined) this.#violations.push(...checkReading(result.rows[0], times.index))
      return
    }
    const id = bench.value()
    const { times } = await bench.operate(
      this.name,
      node,
      () =>
        node.client!.transaction(
          async (tx) => {
            await tx.collection('parcel').insertOne({ _id: id, group })
            await tx.kv('label').put(`${group}/${id}`, id)
            await tx.graph('routes').addVertex('Stop', { id, place: `POINT(${group} ${id % 80})` })
            await tx
              .timeSeries('scan', { columns: { id: 'int4', lane: 'int4' } })
              .insert([{ time: new Date(id), id, lane: group }])
            await tx.graph('routes').addEdge('LEG', -1 - group, id)
          },
          { isolation: bench.shape.isolation, retries: 0 },
        ),
      bench.conflicts,
    )
    this.#writes.push({ client, ...times, key: String(id), value: String(group) })
  }

  async judge(): Promise<Violation[]> {
    const found: [string, string][] = []
    for (let group = 0; group < groups; group++) {
      const [reading] = await this.#bench.read<Reading>(readAll, [group])
      this.#violations.push(...checkReading(reading, this.#bench.final().index))
      for (const id of reading.documents) found.push([String(id), String(group)])
    }
    return [...this.#violations, ...checkWrites(this.#writes, found)]
  }
}

function checkReading(reading: Reading, index: number): Violation[] {
  return Object.entries(reading)
    .filter(([, ids]) => ids.join() !== reading.documents.join())
    .map(([model, ids]) => ({
      kind: 'models-differ',
      message: `one statement read ${reading.documents} as documents, and ${ids} as ${model}`,
      operations: [index],
    }))
}

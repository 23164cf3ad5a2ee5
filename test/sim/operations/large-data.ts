/** Bulk loads and out-of-line values for a scenario to write during its faults, and the checks of what is left of them. */
import { outcomeOf, type Scenario } from './scenario.ts'

type Query = (text: string) => Promise<Record<string, unknown>[]>

/** Enough to be staged, and to be applied as SSTables. */
const loadRows = 2000
const document = (id: string, version: string): string =>
  `jsonb_build_object('version', ${version}, 'text', repeat(md5(${id} || '.' || ${version}), 300))`

export class LargeData {
  static readonly schema = `create table loaded (id int primary key, load int, body text);
    create index on loaded (load) include (id);
    create table document (id int primary key, version int, views int, body jsonb);
    insert into document select g, 0, 0, ${document('g', '0')} from generate_series(1, 4) g`
  static readonly tables = ['loaded', 'document']
  readonly #scenario: Scenario
  readonly #query: Query
  readonly #acknowledged: number[] = []
  #loads = 0

  constructor(scenario: Scenario, query: Query) {
    this.#scenario = scenario
    this.#query = query
  }

  /** Each statement may fail. */
  async write(): Promise<void> {
    const { cluster } = this.#scenario
    const load = this.#loads++
    await cluster.advance(`${cluster.random.below(300)}ms`)
    const loading = `insert into loaded select ${load * loadRows} + g * 7919 % ${loadRows}, ${load}, repeat(md5(g::text), 25)
      from generate_series(0, ${loadRows - 1}) g`
    if ((await outcomeOf(this.#query(loading))) === 'succeeded') this.#acknowledged.push(load)
    const changes = [
      `update document set version = version + 1, body = ${document('id', '(version + 1)')}`,
      'update document set views = views + 1',
      `update document set id = id + 10, body = ${document('(id + 10)', 'version')}`,
    ]
    for (let i = 0; i < 3; i++)
      await outcomeOf(this.#query(`${cluster.random.pick(changes)} where id % 10 = ${1 + cluster.random.below(4)}`))
  }

  /** @param suffix follows the names of the tables */
  async check(suffix = ''): Promise<void> {
    const { expect } = this.#scenario
    const loads = await this.#query(`select load, count(*)::int as rows, sum(length(body))::int as bytes,
      (select count(id)::int from loaded${suffix} i where i.load = t.load) as entries from loaded${suffix} t group by 1`)
    const isWhole = loads.every((it) => it.rows === loadRows && it.entries === loadRows && it.bytes === 800 * loadRows)
    expect(isWhole, 'partial-load', `loaded${suffix} has ${JSON.stringify(loads)}`)
    const lost = this.#acknowledged.filter((load) => !loads.some((it) => it.load === load))
    expect(lost.length === 0, 'lost-load', `loaded${suffix} lacks the loads ${lost}`)
    const [{ whole }] = await this.#query(
      `select count(*)::int as whole from document${suffix} where body = ${document('id', 'version')}`,
    )
    expect(whole === 4, 'torn-value', `${whole} of 4 rows of document${suffix} have the value that belongs to them`)
  }
}

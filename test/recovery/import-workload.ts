/** A random schema, with writes and DDL that always succeed on a PostgreSQL without an import. */
import type { SimRandom } from '../../src/testing/sim-random.ts'

/** Types, and their values for an integer `i`. */
const types = [
  ['bigint', 'i::int8 * 1000003'],
  ['numeric', 'i / 7.0'],
  ['float8', 'i / 3.0'],
  ['text', `nullif(repeat(e'é\\t"\\\\', i % 4), '')`],
  ['text', "case when i % 40 = 0 then (select string_agg(md5((g + i)::text), '') from generate_series(1, 150) g) end"],
  ['timestamptz', "timestamptz '2001-01-01 00:00Z' + i * interval '1.5 s'"],
  ['jsonb', "jsonb_build_object('a', array[i, null])"],
  ['int[]', 'array[i % 5, i]'],
  ['bytea', 'int4send(i)'],
  ['mood', "(array['sad', 'ok'])[1 + i % 2]::mood"],
]
const keys = [
  ['int', 'i'],
  ['text', 'md5(i::text)'],
  ['uuid', 'md5(i::text)::uuid'],
]

interface Table {
  name: string
  readonly key: string
  readonly values: readonly string[]
  partitions: string[]
  /** Whether nothing depends on its name or its sequence. */
  readonly isPlain: boolean
  /** The statement that removes its replica identity. */
  readonly unkey: (name: string) => string
}

export class Workload {
  readonly schema = [
    "create type mood as enum ('sad', 'ok')",
    'create table root (id int primary key)',
    'insert into root values (1)',
  ]
  readonly #random: SimRandom
  readonly #tables: Table[] = []
  #next = 1

  constructor(random: SimRandom) {
    this.#random = random
    for (let i = 0; i < 5; i++)
      this.schema.push(this.#create(), this.#insert(this.#tables[i], random.pick([0, 20, 900])))
  }

  write(): string {
    const random = this.#random
    const statement = (): string => {
      const table = random.pick(this.#tables)
      const [some, column] = [`i % 41 = ${random.below(41)}`, random.below(table.values.length)]
      const shifted = (value: string): string => `(select ${value} from (select t.i + ${this.#next++} * 10000) s (i))`
      if (random.chance(0.01)) return `truncate ${table.name}`
      return random.pick([
        () => this.#insert(table, 1 + random.below(15)),
        () => `update ${table.name} t set c${column} = ${shifted(table.values[column])} where ${some}`,
        () => `update ${table.name} t set k = ${shifted(table.key)} where ${some} and i < 10000`,
        () => `delete from ${table.name} where ${some}`,
      ])()
    }
    return `begin; ${Array.from({ length: 1 + random.below(3) }, statement).join('; ')}; ${random.chance(0.1) ? 'rollback' : 'commit'}`
  }

  /** Every object that it makes or changes has a name that matches /t\d+/. */
  change(): string {
    const random = this.#random
    const table = random.pick(this.#tables)
    const { name } = table
    const fresh = `t${this.#next++}`
    const choices = [
      () => this.#create(),
      () => `create sequence ${fresh} start 7`,
      () => `alter table ${name} add ${fresh} int default 3`,
      () => `create index ${fresh} on ${name} (i)`,
      () => `grant select, update (i) on ${name} to reader`,
      () => `alter table ${name} owner to reader`,
      () => `alter table ${name} rename to ${(table.name = fresh)}`,
      () => `drop table ${this.#tables.splice(this.#tables.indexOf(table), 1)[0].name}`,
    ]
    const rebuild = `create table ${fresh} (like ${name} including all); insert into ${fresh} select * from ${name} where i % 2 = 0;
      alter table ${fresh} replica identity full; drop table ${name}; alter table ${fresh} rename to ${name}`
    if (table.isPlain && random.chance(0.4)) return rebuild
    if (table.partitions.length > 0 && random.chance(0.6))
      return `${random.pick(['drop table', `alter table ${name} detach partition`])} ${table.partitions.pop()}`
    return random.pick(choices)()
  }

  /** Removes a table's replica identity or creates a table without one, and writes to it in the same transaction. */
  loseIdentity(): { change: string; write: string } {
    const table = this.#random.pick(this.#tables)
    const isNew = this.#random.chance(0.25)
    const name = isNew ? `t${this.#next++}` : table.name
    return {
      change: isNew ? `create table ${name} (i int)` : table.unkey(name),
      write: `update ${name} set i = i where i % 3 = 0; delete from ${name} where i % 7 = 0`,
    }
  }

  #create(): string {
    const random = this.#random
    const name = `t${this.#next++}`
    const [keyType, key] = random.pick(keys)
    const columns = Array.from({ length: 1 + random.below(3) }, () => random.pick(types))
    const kind = random.pick(['keyed', 'keyed', 'keyless', 'indexed', 'partitioned'])
    const extra = random.pick([
      '',
      '',
      ', n serial',
      ', g int generated always as (i + 1) stored',
      ', r int default 1 references root',
    ])
    const create = `create table ${name} (k ${keyType} not null, i int not null, ${columns.map(([type], i) => `c${i} ${type}`)}${extra}`
    const partitions = kind === 'partitioned' ? [`${name}_low`] : []
    this.#tables.push({
      name,
      key,
      values: columns.map(([, value]) => value),
      partitions,
      unkey: (now) =>
        ({
          keyless: `alter table ${now} replica identity nothing`,
          indexed: `drop index if exists ${name}_key`,
        })[kind] ?? `alter table ${now} drop constraint if exists ${name}_pkey`,
      isPlain: extra === '' && kind !== 'partitioned',
    })
    const definition = {
      keyed: `${create}, primary key (k), unique (i) ${random.pick(['', 'deferrable'])})`,
      keyless: `${create}); alter table ${name} replica identity full`,
      indexed: `${create}); create unique index ${name}_key on ${name} (i, k); alter table ${name} replica identity using index ${name}_key`,
      partitioned: `${create}, primary key (k, i)) partition by range (i); create table ${name}_rest partition of ${name} default;
        create table ${name}_low partition of ${name} for values from (0) to (${this.#next + 10})`,
    }[kind]
    const access = random.pick([
      '',
      `alter table ${name} owner to writer, enable row level security, force row level security`,
      `grant select on ${name} to reader`,
    ])
    return `${definition}; create index on ${name} ((i % 10)) where i > 5; ${access}`
  }

  #insert({ name, key, values }: Table, count: number): string {
    const first = this.#next
    this.#next += count
    return `insert into ${name} (k, i, ${values.map((_, i) => `c${i}`)}) select ${key}, i, ${values} from generate_series(${first}, ${this.#next - 1}) i`
  }
}

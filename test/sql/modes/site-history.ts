/**
 * Three sites of a stream table run the same migrations at different times, offline and under writes.
 *
 * The oracle is one consensus table that runs each migration once. A write goes before the first migration that neither its site
 * nor an earlier writer of its row had run. A site that has not seen a row's last write replaces the whole row, and so wins the conflict.
 * If the table merges by column, it updates only some cells.
 */
import { Peer, PeerWorld } from '../../sim/stream/peer.ts'
import { Draw } from '../differential/random.ts'
import { shrink } from '../migrations/shrink.ts'
import { columnsOf, drawType, drawValue, type Run, sqlType, userTypes } from './columns.ts'
import { drawMigration, type Migration } from './site-migrations.ts'
import { outcome, runner } from './table-history.ts'

const actions = [
  'write',
  'write',
  'write',
  'write',
  'write',
  'write',
  'migrate',
  'migrate',
  'migrate',
  'wait',
  'wait',
  'reopen',
] as const

/** The step's statements are drawn when it runs, from its own seed, so any subset of the steps is a history too. */
interface Step {
  readonly action: (typeof actions)[number]
  readonly site: number
  readonly seed: number
}

interface Site {
  readonly peer: Peer
  readonly run: Run
  /** The number of migrations that it has run. */
  level: number
  /** It alone has dropped that column. */
  lacksNote?: boolean
  /** By migration: `id` and `n` of its rows when it ran a backfill that reads `n`. */
  readonly inputs: string[][][]
}

const contents = 'select t::text from t order by id'
const readsInput = "'from ' || n"
const withoutNotes = (rows: string): string => rows.replace(/^(\(\d+),[^,]*/gm, '$1')

class SiteHistory extends PeerWorld {
  readonly log: string[] = []
  readonly #sites: Site[] = []
  readonly #migrations: Migration[] = []
  /** The oracle's writes, by the number of migrations before them. */
  readonly #writes: string[][] = [[]]
  readonly #rows = new Map<number, { readonly stamp: number; readonly level: number }>()
  #deletesWin = true
  #stamp = 0
  #byColumn = false
  /** The rows that sites have written concurrently, in a table that merges by column. */
  readonly #raced = new Set<number>()

  async #site(name: string, schema: string, offline = false): Promise<Site> {
    const peer = new Peer(this, name, {})
    peer.disconnected = offline
    await peer.start()
    const run = runner(() => peer.client!)
    await run(`${userTypes}; ${schema}`)
    return { peer, run, level: 0, inputs: [] }
  }

  async play(seed: number, steps: readonly Step[]): Promise<string | undefined> {
    const draw = new Draw(seed)
    const policy = draw.of(['keep_both', 'latest', 'by_column', 'lww', 'lww'])
    this.#deletesWin = policy === 'lww'
    this.#byColumn = policy === 'by_column'
    const ttl = draw.of(['', '', "; alter table t set (ttl = 'infinity')"])
    const create = `create table t (id int primary key, note text, stamp int, n int, price numeric, g int generated always as (n * 2) stored,
      ${draw.times(2, 4, (i) => `c${i} ${sqlType(drawType(draw))}`).join(', ')})`
    const schema = `${create} with (replication = stream);
      create function latest(a t, b t) returns t immutable language sql as 'select b'; alter table t set (conflict = ${policy})${ttl}`
    this.log.push(schema)
    for (const name of 'abc') this.#sites.push(await this.#site(name, schema))
    await this.sleep(3000)
    for (const step of steps) await this.#step(step)
    let expected = await this.#oracle(create + ttl)
    for (const site of this.#sites) {
      while (site.level < this.#migrations.length) await this.#migrate(site, draw)
      if (site.peer.disconnected) await this.#reopen(site, false)
    }
    let difference = await this.#difference(expected)
    if (difference !== undefined && this.#byColumn) {
      expected = await this.#reordered(create + ttl, expected)
      difference = await this.#difference(expected)
    }
    if (difference !== undefined) return difference
    // Repair must not undo anything, and a new site that runs the migrations gets the same rows.
    for (const { run } of this.#sites) await outcome(run, 'select lattice_stream_check()')
    const joined = await this.#site('d', schema, draw.chance(0.5))
    this.#sites.push(joined)
    await this.sleep(draw.of([0, 4000]))
    while (joined.level < this.#migrations.length) await this.#migrate(joined, draw)
    if (joined.peer.disconnected) await this.#reopen(joined, false)
    return this.#difference(expected)
  }

  /** @param view backfills read `n` as this site had it, in the rows with concurrent writes */
  async #oracle(schema: string, view?: Site): Promise<string> {
    const oracle = await this.#site(`oracle${view?.peer.name ?? ''}`, schema, true)
    for (const [i, writes] of this.#writes.entries()) {
      const cases =
        view?.inputs[i]?.flatMap(([id, n]) => (this.#raced.has(Number(id)) ? `when ${id} then ${n}` : [])) ?? []
      const input = cases.length > 0 ? `'from ' || case id ${cases.join(' ')} else n end` : readsInput
      for (const sql of [...writes, ...(this.#migrations[i]?.scripts ?? [])])
        await oracle.run(sql.replace(readsInput, input))
    }
    const rows = await outcome(oracle.run, contents)
    oracle.peer.crash()
    return rows
  }

  /** A merge by column may put a site's backfill before a write that it had not seen. Returns the rows for the order that one site has. */
  async #reordered(schema: string, expected: string): Promise<string> {
    const valid: string[] = []
    for (const site of this.#sites) valid.push(...(await this.#oracle(schema, site)).split('\n'))
    const actual = (await outcome(this.#sites[1].run, contents)).split('\n')
    return expected
      .split('\n')
      .map((row, i) => (valid.includes(actual[i]) ? actual[i] : row))
      .join('\n')
  }

  async #difference(rows: string): Promise<string | undefined> {
    for (const { peer, run, lacksNote } of this.#sites) {
      const expected = lacksNote ? withoutNotes(rows) : rows
      const state = async (): Promise<string> =>
        `${await outcome(run, contents)}\n${await run('select concat(state, problem) from lattice_stream_tables')}`
      if (!(await this.until(async () => (await state()) === `${expected}\nonline`, 40_000, 1000)))
        return `${peer.name} ends with\n${await state()}\ninstead of\n${expected}`
    }
    return undefined
  }

  async #step({ action, site: index, seed }: Step): Promise<void> {
    const [site, draw] = [this.#sites[index], new Draw(seed)]
    if (action === 'wait' && index === 0 && !site.lacksNote && (await this.#notesAgree())) {
      site.lacksNote = true
      await this.#run(site, 'alter table t drop note')
    } else if (action === 'write') await this.#write(site, draw)
    else if (action === 'migrate') await this.#migrate(site, draw)
    else if (action === 'reopen') await this.#reopen(site, !site.peer.disconnected && draw.chance(0.7))
    const pause = action === 'wait' ? draw.of([300, 3000]) : draw.of([1, 100])
    this.log.push(`${this.log.pop()} -- ${pause} ms`)
    await this.sleep(pause)
  }

  /** A site that drops a column takes with it the values that no other has yet. */
  async #notesAgree(): Promise<boolean> {
    const notes = await Promise.all(this.#sites.map(({ run }) => outcome(run, 'select id, note from t order by id')))
    return notes[0] !== '' && new Set(notes).size === 1
  }

  async #reopen({ peer }: Site, offline: boolean): Promise<void> {
    this.log.push(`${peer.name} restarts ${offline ? 'offline' : 'online'}`)
    peer.crash()
    peer.disconnected = offline
    // A restarted clock may run ahead, and the oracle orders conflicts by real time.
    await this.sleep(1000)
    await peer.start()
  }

  async #run(site: Site, sql: string): Promise<void> {
    this.log.push(`${site.peer.name}: ${sql}`)
    // A transaction can deadlock with the applier.
    await site.run(sql).catch((error) => (/^40/.test(error.sqlstate) ? this.#run(site, sql) : Promise.reject(error)))
  }

  async #migrate(site: Site, draw: Draw): Promise<void> {
    const known = this.#migrations[site.level]
    const migration = known ?? (await drawMigration(draw, site.run, await columnsOf(site.run, 't')))
    if (this.#byColumn && migration.scripts[0].includes(readsInput))
      site.inputs[site.level] = await site.run('select id, n from t')
    try {
      for (const sql of migration.scripts) await this.#run(site, sql)
    } catch (error) {
      // A new migration may name a column, field or label that is missing or taken, or be refused.
      if (
        known !== undefined ||
        !/^(42701|42703|42710|22023|55000|0A000)$/.test((error as { sqlstate: string }).sqlstate)
      )
        throw error
      return void this.log.pop()
    }
    this.#migrations[site.level++] = migration
    this.#writes[site.level] ??= []
  }

  async #write(site: Site, draw: Draw): Promise<void> {
    const [id, stamp] = [draw.below(5), ++this.#stamp]
    const last = this.#rows.get(id) ?? { stamp: 0, level: 0 }
    const level = Math.max(site.level, last.level)
    const changed = this.#migrations.slice(site.level, level).flatMap(({ changes }) => changes)
    const [seen] = await site.run(`select stamp from t where id = ${id}`)
    const isStale = Number(seen?.[0]) !== last.stamp
    if (this.#byColumn && isStale && last.stamp > 0) this.#raced.add(id)
    // Such an update writes only new values, because an unchanged cell is no write.
    const merges = this.#raced.has(id) && seen !== undefined
    const replaces = isStale && !merges
    if (this.#migrations.slice(0, site.level).some(({ scripts }) => scripts[0].includes('identity'))) {
      this.#writes[site.level].push('insert into t default values')
      await this.#run(site, 'insert into t default values')
    }
    if ((replaces || merges) && (level > site.level || site.lacksNote)) return
    const cells = new Map([['stamp', String(stamp)]])
    for (const { name, type } of await columnsOf(site.run, 't'))
      if (
        (merges ? /^(note|s\d)/ : /^(note|price|[cs]\d)/).test(name) &&
        !changed.includes(name) &&
        (replaces || draw.chance(0.4))
      )
        cells.set(name, name.startsWith('c') ? await drawValue(draw, site.run, type) : `'${stamp}'`)
    // Between two sites' runs of a backfill, either order of it and a change to its input would be right.
    if (replaces || this.#sites.every((other) => other.level >= level)) cells.set('n', String(stamp))
    const [names, values] = [[...cells.keys()], [...cells.values()].join(', ')]
    const update = `set (${names}) = row(${replaces ? names.map((name) => `excluded.${name}`) : values})`
    let sql = replaces
      ? `insert into t (id, ${names}) values (${id}, ${values}) on conflict (id) do update ${update}`
      : `update t ${update} where id = ${id}`
    if (!replaces && this.#deletesWin && draw.chance(0.15)) sql = `delete from t where id = ${id}`
    const rewrite = 'alter table t alter g set expression as (n + n)'
    await this.#run(site, draw.chance(0.1) ? draw.of([`${rewrite}; ${sql}`, `${sql}; ${rewrite}`]) : sql)
    this.#writes[level].push(sql)
    this.#rows.set(id, { stamp, level })
  }
}

async function play(seed: number, steps: readonly Step[]): Promise<string | undefined> {
  const history = new SiteHistory(seed)
  let failure: string | undefined = 'the history did not end'
  await history.world.run(
    async () => {
      failure = await history.play(seed, steps).catch((error) => `${error.sqlstate} ${error.stack}`)
    },
    () => history.fatal.length > 0 || history.world.nowMicros > 1800e6,
  )
  return failure && [...history.log, failure, ...history.fatal].join('\n')
}

/** Returns a shrunk history with the difference that it shows, if there is one. */
export async function siteHistory(seed: number, shrinks = true): Promise<string | undefined> {
  const draw = new Draw(-seed)
  const steps = draw.times(60, 60, () => ({ action: draw.of(actions), site: draw.below(3), seed: draw.below(2 ** 31) }))
  const first = await play(seed, steps)
  if (first === undefined || !shrinks) return first
  return play(seed, await shrink(steps, async (some) => (await play(seed, some)) !== undefined))
}

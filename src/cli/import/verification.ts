/** Compares the two sides of an import, and keeps account of all that is not known to be equal. */
import { randomBytes } from 'node:crypto'
import type { Client } from '../../client/index.ts'
import { beginSnapshot } from '../../operations/import/subscriptions/publisher-queries.ts'
import { compareCatalogs, describeDifference, fingerprintOf, listCatalog } from './catalog-comparison.ts'
import { unlistedObjects } from './catalog-queries.ts'
import { ImportSubscription } from './import-subscription.ts'
import { asServer, onTarget } from './servers.ts'
import { listTables } from './source-inventory.ts'
import { type Comparison, compareRows, linesOf, type RowReader } from './table-comparison.ts'
import type { RunningImport } from './table-tracking.ts'

export class Verification {
  /** Differences that do not prevent a cut-over, and things that were not compared. */
  readonly caveats = new Set<string>()
  readonly #running: RunningImport
  readonly #allowsDifferences: boolean

  constructor(running: RunningImport, allowsDifferences: boolean) {
    this.#running = running
    this.#allowsDifferences = allowsDifferences
  }

  /** Prints the differences that have arisen since the start, and returns whether there are none. */
  async compareCatalogs(): Promise<boolean> {
    const { source, manifest, print } = this.#running
    const baseline = new Set(manifest.baseline)
    const ours = await onTarget(this.#running, (target) => listCatalog(target, 'target'))
    let isEqual = true
    for (const difference of compareCatalogs(await listCatalog(source, 'source'), ours)) {
      const { object, aspect } = difference
      const isOld = baseline.has(fingerprintOf(difference))
      // The target's definition was made from the source's, and neither has changed.
      if (isOld && aspect === 'definition' && !manifest.isDataOnly) continue
      const isIntended = manifest.isDataOnly
        ? !(/^(table|sequence) /.test(object) && /existence|parents/.test(aspect))
        : object.startsWith('index ') && difference.source === undefined
      if (isOld || isIntended || this.#allowsDifferences) this.caveats.add(describeDifference(difference))
      else {
        print(`DIFFERS: ${describeDifference(difference)}`)
        isEqual = false
      }
    }
    for (const object of await unlistedObjects(source)) this.caveats.add(`${object}: not imported or compared`)
    if (!isEqual) print('Make the same changes on the target and run the command again, or give --allow-differences.')
    return isEqual
  }

  /** Compares the rows of all tables at one instant, which the source may be writing past. Returns whether they are equal. */
  async compareRows(followed: ReadonlySet<number>): Promise<boolean> {
    const { source, target, print } = this.#running
    const subscription = new ImportSubscription(this.#running)
    const ours = new Map((await onTarget(this.#running, listTables)).map((table) => [table.name, table]))
    await using tx = await target.begin({ isolation: 'repeatable read', readOnly: true })
    try {
      await subscription.applyUntil('0/0')
      const position = await beginSnapshot(source, randomBytes(8).toString('hex'))
      await subscription.applyUntil(position)
      await subscription.waitFor(position)
      await (await asServer(tx)).query(`select from only ${[...ours.keys()][0] ?? 'pg_class'} limit 1`)
    } finally {
      await subscription.applyUntil(undefined)
    }
    let isEqual = true
    for (const { oid, name, sqlName, columns } of await listTables(source)) {
      if (!followed.has(oid) || !columns.every((column) => ours.get(name)?.columns.includes(column))) {
        this.caveats.add(`table ${name}: its rows were not ${followed.has(oid) ? 'compared' : 'imported or compared'}`)
        continue
      }
      // The rollback releases the table's lock.
      await source.query('savepoint comparison')
      const result = await this.compare(tx, `select ${columns} from only ${sqlName}`)
      await source.query('rollback to comparison; release comparison')
      isEqual &&= result.isEqual
      if (result.isEqual) print(`${name}: ${result.sourceRows} rows are equal`)
      else print(`${name} DIFFERS: ${result.sourceRows} rows on the source, ${result.targetRows} on the target`)
      for (const row of result.onlyInSource) print(`  only on the source: ${row.slice(0, 300)}`)
      for (const row of result.onlyInTarget) print(`  only on the target: ${row.slice(0, 300)}`)
    }
    await this.#noteExtensionRows()
    await source.query('commit')
    if (!isEqual) print('--recopy TABLE copies a table again.')
    return isEqual
  }

  compare(target: Pick<Client, 'copyOut'>, query: string): Promise<Comparison> {
    const { source } = this.#running
    const copy = `copy (${query}) to stdout`
    const sourceRows: RowReader = async (visit) => {
      await source.startCopy(copy)
      while (await source.readCopy((buffer, start, end) => visit(buffer.subarray(start, end - 1))));
    }
    return compareRows(
      sourceRows,
      linesOf(() => target.copyOut(copy)),
    )
  }

  /** An extension's table, such as spatial_ref_sys, may hold rows of the user's. */
  async #noteExtensionRows(): Promise<void> {
    const { source } = this.#running
    const tables =
      await source.query(`select t::regclass, condition, has_table_privilege(t, 'select') and has_schema_privilege(relnamespace, 'usage')
      from pg_extension, unnest(extconfig, extcondition) u (t, condition) join pg_class c on c.oid = t`)
    for (const [name, condition, isReadable] of tables)
      if (isReadable === 'f' || (await source.query(`select from ${name} ${condition} limit 1`)).length > 0)
        this.caveats.add(`table ${name}: it belongs to an extension, and its rows were not imported or compared`)
  }
}

/**
 * The record of each device: the number of its last decided mutation, which commits with that mutation's effects. It is an
 * ordinary table, created on first use, that only the handler's login can read.
 */
import { DbError } from '../../base/index.ts'
import type { Client, Queryable } from '../client.ts'
import type { Acknowledgement, DeviceReport } from './device-protocol.ts'

/** `refusals` is a list of JSON values, each followed by a comma. As text it can hold any message. */
const definition = `
  create schema if not exists lattice_offline;
  create table lattice_offline.device_records (
    user_id text, device_id text,
    decided int8 not null, last_mutation text not null default '', acknowledged int8 not null,
    refusals text not null default '', refused int8 not null default 0,
    newest int8 not null, queued_at timestamptz, seen_at timestamptz not null default pg_catalog.now(),
    primary key (user_id, device_id)
  ) with (replication = 'consensus');
  create view lattice_offline.devices as
    select user_id, device_id, seen_at, pg_catalog.now() - seen_at as lag, decided - refused as applied, refused,
      greatest(newest - decided, 0) as queued, case when newest > decided then queued_at end as queued_since,
      decided - acknowledged as unconfirmed
    from lattice_offline.device_records`

const report = `
  insert into lattice_offline.device_records as d (user_id, device_id, decided, acknowledged, newest, queued_at)
  values ($1, $2, $3, $3, $4, pg_catalog.now() - $5::float8 * interval '1 millisecond')
  on conflict (user_id, device_id) do update set
    decided = greatest(d.decided, $3), acknowledged = greatest(d.acknowledged, $3),
    refusals = case when $3 >= d.decided then '' else d.refusals end,
    newest = excluded.newest, queued_at = excluded.queued_at, seen_at = excluded.seen_at
  returning decided, last_mutation, refusals`

const ofDevice = 'user_id = $1 and device_id = $2'

export interface DeviceRecord extends Acknowledgement {
  readonly lastMutation: string
}

type StoredRecord = { decided: number; last_mutation: string; refusals: string }

const recordOf = ({ decided, last_mutation, refusals }: StoredRecord): DeviceRecord => ({
  decided,
  lastMutation: last_mutation,
  refusals: JSON.parse(`[${refusals.slice(0, -1)}]`),
})

export class DeviceTable {
  readonly #db: Client
  #ready: Promise<void> | undefined

  constructor(db: Client) {
    this.#db = db
  }

  /** Records a device's request. A record that has expired starts again from the acknowledged number. */
  async report({ user, id, acknowledged, queued, waitedMs }: DeviceReport): Promise<DeviceRecord> {
    try {
      await (this.#ready ??= this.#create())
      return await this.#write(async (tx) => {
        const values = [user, id, acknowledged, acknowledged + queued, waitedMs]
        return recordOf((await tx.query<StoredRecord>(report, values)).rows[0])
      })
    } catch (error) {
      this.#ready = undefined
      throw error
    }
  }

  /** Locks the record and advances it in the mutation's transaction. Returns false if another request has decided that number. */
  async advance(tx: Queryable, { user, id }: DeviceReport, number: number, mutation: string): Promise<boolean> {
    const text = `update lattice_offline.device_records set decided = $3, last_mutation = $4
      where ${ofDevice} and decided = $3::int8 - 1`
    return (await tx.query(text, [user, id, number, mutation])).rowCount === 1
  }

  /** Keeps the reason until the device has acknowledged it. Does nothing if another request has decided that number. */
  async refuse({ user, id }: DeviceReport, mutation: string, refusal: Acknowledgement['refusals'][0]): Promise<void> {
    const text = `update lattice_offline.device_records
      set decided = $3, last_mutation = $4, refusals = refusals || $5::text, refused = refused + 1
      where ${ofDevice} and decided = $3::int8 - 1`
    await this.#write((tx) => tx.query(text, [user, id, refusal.number, mutation, `${JSON.stringify(refusal)},`]))
  }

  /** Deletes old records. One with an outcome that its device has not confirmed stays, or that mutation could run twice. */
  async expire(days: number): Promise<void> {
    const text = `delete from lattice_offline.device_records
      where seen_at < pg_catalog.now() - $1::float8 * interval '1 day' and acknowledged = decided`
    await this.#write((tx) => tx.query(text, [days]))
  }

  /** A plain call would join a transaction block that the application has open on the client. */
  #write<T>(body: (tx: Queryable) => Promise<T>): Promise<T> {
    return this.#db.transaction(body, { isolation: 'read committed' })
  }

  async #create(): Promise<void> {
    const exists = async (tx: Queryable): Promise<boolean> =>
      (await tx.query("select pg_catalog.to_regclass('lattice_offline.devices') is not null as found")).rows[0].found
    try {
      await this.#write(async (tx) => (await exists(tx)) || tx.script(definition))
    } catch (error) {
      // Another process may have created it meanwhile.
      if (await this.#write(exists)) return
      if (error instanceof DbError && error.code === 'insufficient_privilege')
        error.hint = "The handler's login creates the schema lattice_offline. Grant it CREATE on the database."
      throw error
    }
  }
}

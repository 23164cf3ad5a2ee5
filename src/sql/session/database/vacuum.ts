/** VACUUM FULL: asks each node's engine to free the dead versions of some storages, in the background. */
import type { Database } from './database.ts'

export const vacuumTopic = 'vacuum'

export function vacuumHere({ store, io }: Database, storages: readonly number[]): void {
  store.engine
    .vacuum?.(storages, store.clock.last)
    .catch((error: unknown) => io.log.info('vacuum-failed', { error: String(error) }))
}

export async function vacuumEverywhere(database: Database, storages: readonly number[]): Promise<void> {
  vacuumHere(database, storages)
  await database.cluster?.broadcast(vacuumTopic, storages)
}

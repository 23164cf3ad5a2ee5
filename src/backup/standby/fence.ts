/**
 * Fences a primary through its archive, which is the only link to it. A standby that is being promoted leaves a request
 * there. The primary looks for it every second and when it starts, archives its last commits, confirms, and stops.
 */
import { DbError } from '../../base/index.ts'
import { type Io, sleep } from '../../io/index.ts'
import type { Repository } from '../repository/repository.ts'

const requestName = 'fence'
const confirmationName = 'fenced'
const pollMs = 100

export async function isFenceRequested({ objects }: Repository): Promise<boolean> {
  return (await objects.get(requestName)) !== undefined
}

export function confirmFence(repository: Repository): Promise<void> {
  return repository.writeJson(confirmationName, {})
}

/** Resolves to whether the primary confirmed within `waitMs`. */
export async function requestFence({ tasks }: Io, repository: Repository, waitMs: number): Promise<boolean> {
  await repository.writeJson(requestName, {})
  for (let waitedMs = 0; (await repository.objects.get(confirmationName)) === undefined; waitedMs += pollMs) {
    if (waitedMs >= waitMs) return false
    await sleep(tasks, pollMs)
  }
  return true
}

export function replacedByStandby({ location }: Repository): DbError {
  return new DbError('object_not_in_prerequisite_state', `this node is fenced: a standby of ${location} was promoted`, {
    hint:
      'Move its clients to the new primary. Keep this directory: it may hold commits that were not archived. ' +
      'To read them, remove its FENCED file and start it without --archive, on a port that no client uses.',
  })
}

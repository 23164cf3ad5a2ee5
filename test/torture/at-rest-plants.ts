/** Bugs in encryption and tiering that the torture must catch. */
import type { Plant } from '../sim/negative/plant.ts'

const keyring = 'storage/encryption/keyring.ts'
const mover = 'storage/lsm/sstable/table-mover.ts'

function bug(name: string, guards: RegExp, file: string, find: string, replace: string): Plant {
  return { name, breaks: name, guards, wishes: {}, edits: [{ file, find, replace }] }
}

export const atRestPlants: readonly Plant[] = [
  bug(
    'the nonce of a log group is its offset',
    /nonce reused/,
    keyring,
    'this.#io.random.bytes(nonceBytes)',
    'Buffer.concat([associated.subarray(0, 8)], nonceBytes)',
  ),
  bug('files share a salt', /nonce reused/, keyring, 'this.#io.random.bytes(saltBytes)', 'new Uint8Array(saltBytes)'),
  bug(
    'a rotation skips the log',
    /authentication/,
    'storage/commit-log/segmented-commit-log.ts',
    'await segments.reseal(segment)',
    '',
  ),
  bug(
    'a rotation skips cold SSTables',
    /unknown data key|unencrypted data/,
    mover,
    'if (file.coldObject !== undefined) await this.#upload(file)',
    'if (file.coldObject !== undefined) return',
  ),
  bug(
    'a replacement is not synced',
    /authentication|truncated|corrupted|damaged|unencrypted data|acknowledged/,
    'storage/replace-file.ts',
    'await file.sync()',
    'if (files !== io.disk) await file.sync()',
  ),
  bug('objects are never deleted', /leaked/, 'storage/cold/cold-store.ts', 'await this.#objects.delete(name)', ''),
  bug('a sweep deletes objects in use', /missing|lost objects/, mover, 'used.has(name) || ', ''),
  bug(
    "a sweep deletes other nodes' objects",
    /lost objects/,
    'storage/cold/cold-store.ts',
    'listObjects(this.#objects, this.#prefix)',
    "listObjects(this.#objects, '')",
  ),
]

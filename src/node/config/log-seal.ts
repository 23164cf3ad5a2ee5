/** Encrypts the stored server log of an encrypted directory. */
import type { LineSeal } from '../../io/index.ts'
import { type Keyring, recordOverheadBytes } from '../../storage/index.ts'

const scope = 'server log'
const nothing = new Uint8Array(0)

export function logSeal(keys: Keyring): LineSeal {
  return {
    seal(line: Buffer): Buffer {
      const sealed = Buffer.alloc(line.length + recordOverheadBytes)
      keys.sealRecord(scope, nothing, line, sealed, 0)
      return sealed
    },
    open: (sealed) => keys.openRecord(scope, nothing, sealed),
  }
}

/** `lattice upgrade finalize`, which calls lattice_finalize_upgrade(). */
import { open } from '../../client/index.ts'

export async function runFinalize(url: string): Promise<void> {
  const db = await open(url)
  try {
    const { rows } = await db.query<{ version: number }>('select lattice_finalize_upgrade() as version')
    process.stdout.write(`the upgrade is finalized at cluster version ${rows[0].version}\n`)
  } finally {
    await db.close()
  }
}

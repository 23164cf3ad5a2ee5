/** Guards the files that hold PostgreSQL's output, so that no other server's output is recorded in them. */
import pg from 'pg'

/** Throws unless the URL names a PostgreSQL server of that version. LatticeDB reports 15 too, and adds its own name. */
export async function requirePostgres(url: string | undefined, major = 15): Promise<string> {
  if (!url) throw new Error(`Expected output is recorded from PostgreSQL ${major}: set PGURL to such a server.`)
  const client = new pg.Client(url)
  await client.connect()
  try {
    const [{ version }] = (await client.query<{ version: string }>('select version()')).rows
    if (version.startsWith(`PostgreSQL ${major}.`) && !version.includes('LatticeDB')) return url
    throw new Error(`Expected output is recorded from PostgreSQL ${major}, but the server is ${version}.`)
  } finally {
    await client.end()
  }
}

/** Whether UPDATE asks for the expected output to be recorded again. Throws if it does and PGURL is not PostgreSQL 15. */
export async function isRecording(): Promise<boolean> {
  if (process.env.UPDATE === undefined) return false
  await requirePostgres(process.env.PGURL)
  return true
}

/** The servers that the suites run on, and the data that a suite leaves there. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { startOurs } from '../clients/server.ts'
import { type ScriptRun, throughGateway } from '../sql/scripts/through-gateway.ts'

/** Uses a directory, because the memory engine has no SSTables and does not spill. */
async function onStandalone<T>(run: ScriptRun<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-knobs-'))
  const server = await startOurs(directory)
  try {
    return await run({ connectionString: server.url })
  } finally {
    await server.close()
    rmSync(directory, { recursive: true })
  }
}

export const servers = { standalone: onStandalone, gateway: throughGateway }
export type Server = keyof typeof servers

/** Runs `work` on a connection that returns every value as text. */
export async function connected<T>(config: pg.ClientConfig, work: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = new pg.Client({ ...config, types: { getTypeParser: () => (text: string) => text } as never })
  await client.connect()
  try {
    return await work(client)
  } finally {
    await client.end()
  }
}

/** Hides the values of now(), gen_random_uuid() and uuidv7(). */
export function withoutChance(text: string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\.\d+|[\da-f]{8}-[\da-f]{4}-[47][\da-f-]{21}/g, '?')
}

/** Transaction ids come from the clock. The scripts keep them as xid or xid8, or in a bigint column `tx`. */
const holdsTransactionIds = ({ name, dataTypeID }: pg.FieldDef): boolean =>
  dataTypeID === 28 || dataTypeID === 5069 || name === 'tx'

const readableTables = `select oid::regclass::text as name from pg_class where relkind = 'r' and oid >= 16384
  and has_table_privilege(oid, 'select') and has_schema_privilege(relnamespace, 'usage') order by 1`

/** Returns the rows of each table that the session may read, and that `among` accepts. */
export async function tableContents(client: pg.Client, among = (_: string) => true): Promise<string[]> {
  const contents: string[] = []
  for (const { name } of (await client.query(readableTables)).rows) {
    if (!among(name)) continue
    const { rows, fields } = await client.query({ text: `select * from only ${name}`, rowMode: 'array' })
    for (const [i, field] of fields.entries()) if (holdsTransactionIds(field)) for (const row of rows) row[i] &&= '?'
    contents.push([`table ${name}`, ...rows.map((row) => withoutChance(JSON.stringify(row))).sort()].join('\n'))
  }
  return contents
}

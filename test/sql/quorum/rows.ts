import type { Client } from '../../../src/client/index.ts'

/** Returns a function that runs a statement and gives each row as its values joined by spaces. */
export function rowsOf(db: Pick<Client, 'query'>): (text: string) => Promise<string[]> {
  return async (text) =>
    (await db.query(text)).rows.map((row) =>
      Object.values(row as object)
        .map(String)
        .join(' '),
    )
}

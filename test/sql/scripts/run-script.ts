/** Runs a script of this folder and records its responses. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'

export const scripts = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.sql'))

/** @param between runs after each paragraph */
export async function answersTo(
  name: string,
  config: pg.ClientConfig,
  between?: () => Promise<void>,
): Promise<string[]> {
  const script = readFileSync(join(import.meta.dirname, name), 'utf8')
  const client = new pg.Client({
    ...config,
    types: { getTypeParser: () => (text: string) => text } as never,
  })
  await client.connect()
  const answers: string[] = []
  let lines: string[] = []
  const showsDetails = script.startsWith('-- with notice details')
  client.on('notice', ({ severity, message, detail }) => {
    lines.push(`${severity}: ${message}`)
    if (showsDetails && detail !== undefined) lines.push(`DETAIL: ${detail}`)
  })
  for (const paragraph of script.split(/\n{2,}/)) {
    const sql = paragraph.trim()
    if (sql === '') continue
    lines = [sql, '--']
    try {
      const results = [await client.query({ text: sql, rowMode: 'array' })].flat()
      for (const { command, rowCount, rows } of results as pg.QueryArrayResult[]) {
        lines.push(`${command}${rowCount === null ? '' : ` ${rowCount}`}`)
        for (const row of rows) lines.push(`  ${row.map((cell) => cell ?? 'null').join(' | ')}`)
      }
    } catch (error) {
      const { code, message, detail, hint, where, internalQuery } = error as pg.DatabaseError
      lines.push(`ERROR ${code}: ${message}`)
      if (detail !== undefined) lines.push(`DETAIL: ${detail}`)
      if (hint !== undefined) lines.push(`HINT: ${hint}`)
      if (internalQuery !== undefined) lines.push(`QUERY: ${internalQuery}`)
      if (where !== undefined) lines.push(`CONTEXT: ${where}`)
    }
    answers.push(lines.join('\n'))
    await between?.()
  }
  await client.end()
  return answers
}

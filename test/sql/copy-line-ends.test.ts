/** COPY input with LF, CRLF and bare CR line endings. With PGURL set, the same expectations run against PostgreSQL. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import pg from 'pg'
import { startTestServer } from '../clients/server.ts'

const server = await startTestServer('copy_line_ends')
const client = new pg.Client(server.url)
await client.connect()
await client.query('create table t (a text, b text)')
after(async () => {
  await client.end()
  await server.close()
})

interface CopyConnection {
  query(text: string): void
  sendCopyFromChunk(chunk: Buffer): void
  endCopyFrom(): void
}

/** Returns the rows that were loaded, or the error with its context. */
async function load(options: string, chunks: readonly string[]): Promise<unknown> {
  const error = await new Promise<pg.DatabaseError | undefined>((done) => {
    const query = {
      submit: (connection: pg.Connection) =>
        (connection as unknown as CopyConnection).query(`copy t from stdin ${options}`),
      handleCopyInResponse: (connection: CopyConnection) => {
        for (const chunk of chunks) connection.sendCopyFromChunk(Buffer.from(chunk))
        connection.endCopyFrom()
      },
      handleCommandComplete: () => {},
      handleError: done,
      handleReadyForQuery: () => done(undefined),
    }
    client.query(query)
  })
  if (error !== undefined) return `${error.message}; ${error.where}`
  const { rows } = await client.query({ text: 'delete from t returning *', rowMode: 'array' })
  return rows.map((row) => row.join('|'))
}

/** The input gives the same result in one message and split at every position. */
function check(options: string, input: string, expected: string | readonly string[]): void {
  test(`COPY ${options} of ${JSON.stringify(input)}`, async () => {
    for (let at = 0; at < input.length; at++)
      assert.deepEqual(await load(options, [input.slice(0, at), input.slice(at)]), expected, `split at ${at}`)
  })
}

const long = 'more than sixteen bytes'
for (const end of ['\n', '\r\n', '\r']) {
  check('', `1\tx${end}2\t${long}${end}3\t${end}`, ['1|x', `2|${long}`, '3|'])
  check('(header)', `a\tb${end}1\t\\\r\\\n${end}2\té`, ['1|\r\n', '2|é'])
  check('', `1\tx${end}\\.${end}ignored`, ['1|x'])
  check('(format csv, header match)', `a,b${end}1,"x\ry\n"${end}2,${end}`, ['1|x\ry\n', '2|'])
  check('csv', `1,x${end}\\.${end}ignored`, ['1|x'])
  check('csv', `1,x${end}2,"x${end}y"${end}3${end}`, 'missing data for column "b"; COPY t, line 4: "3"')
  check('csv', `1,x${end}2,"x${end}y`, `unterminated CSV quoted field; COPY t, line 3: "2,"x${end}y"`)
}

check('', `1\tx\n2\t${long}\ry\n`, 'literal carriage return found in data; COPY t, line 2')
check('', '1\tx\r\n2\tx\ry\r\n', 'literal carriage return found in data; COPY t, line 2')
check('', '1\tx\r2\ty\n', 'literal newline found in data; COPY t, line 2')
check('csv header', 'a,b\n1,x\r2,y\r', 'unquoted carriage return found in data; COPY t, line 2')
check('csv', '1,x\r2,y\r\n', 'unquoted newline found in data; COPY t, line 3')
check('', '1\tx\n2\ty\\', ['1|x', '2|y'])
check('csv', '1,x\n\\.', 'missing data for column "b"; COPY t, line 2: "\\."')

const match = '(format csv, header match)'
check(match, 'a,b,c\n', 'wrong number of fields in header line: got 3, expected 2; COPY t, line 1: "a,b,c"')
check(
  match,
  'a,\n',
  'column name mismatch in header line field 2: got null value (""), expected "b"; COPY t, line 1: "a,"',
)

// PostgreSQL rejects this input.
if (process.env.PGURL === undefined) check('', '1\tx\n2\ty\r\n3\tz\n', ['1|x', '2|y', '3|z'])

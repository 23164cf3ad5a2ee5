/** `lattice sql` loads scripts into a real node, as editors and pg_dump save them. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { open } from '../../client/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { checkConfig, startNode } from '../../node/index.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-sql-'))
const io = nodeIo({ logLevel: 'silent' })
const config = checkConfig({ data: join(directory, 'data'), pg: '127.0.0.1:0', http: '127.0.0.1:0' }, 'the test')
const node = await startNode(config, { io })
const url = `postgres://127.0.0.1:${node.pgPort}`
const db = await open(url)
after(async () => {
  await db.close()
  await node.stop()
  await io.stop()
  rmSync(directory, { recursive: true })
})

function sql(args: readonly string[], input = ''): Promise<{ failed: boolean; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    const command = [join(import.meta.dirname, '../../../bin/lattice.cjs'), 'sql', url, '-q', '--format=csv', ...args]
    const child = execFile(process.execPath, command, (error, stdout, stderr) =>
      resolve({ failed: error !== null, stdout, stderr }),
    )
    child.stdin!.end(input)
  })
}

function load(script: string | Buffer, ...args: string[]): ReturnType<typeof sql> {
  writeFileSync(join(directory, 'script.sql'), script)
  return sql(['-f', join(directory, 'script.sql'), ...args])
}

const dump = String.raw`--
-- PostgreSQL database dump
--

\restrict aKey

SET client_min_messages = warning;
SELECT pg_catalog.set_config('search_path', '', false);
DROP TABLE IF EXISTS public.place;
CREATE TABLE public.place (id integer, name text);
CREATE OR REPLACE FUNCTION public.sign_of(n integer) RETURNS text LANGUAGE sql
    BEGIN ATOMIC
 SELECT 1;
 SELECT CASE WHEN n < 0 THEN 'end;' ELSE '+' END;
END;

--
-- Data for Name: place; Type: TABLE DATA; Schema: public; Owner: lattice
--

COPY public.place (id, name) FROM stdin;
1	Café; it's
2	\N
\.

INSERT INTO public.place VALUES (3, public.sign_of(-1));

\unrestrict aKey
`

const forms: Record<string, [Buffer, ...string[]]> = {
  LF: [Buffer.from(dump)],
  'CRLF and a byte order mark': [Buffer.from(`\ufeff${dump.replaceAll('\n', '\r\n')}`)],
  'bare CR': [Buffer.from(dump.replaceAll('\n', '\r'))],
  'UTF-16': [Buffer.from(`\ufeff${dump}`, 'utf16le')],
  'Windows-1252': [Buffer.from(dump, 'latin1'), '--encoding', 'windows-1252'],
}
for (const [name, [bytes, ...args]] of Object.entries(forms)) {
  test(`a plain dump loads with ${name}`, async () => {
    assert.deepEqual(await load(bytes, ...args), { failed: false, stdout: 'set_config\n""\n', stderr: '' })
    const rows = await db.sql`select name from place order by id`
    assert.deepEqual(rows, [{ name: "Café; it's" }, { name: null }, { name: 'end;' }])
  })
}

test('Windows-1252 without --encoding fails, naming the line and the option', async () => {
  const { failed, stderr } = await load(Buffer.from("\nselect 'Caf\xe9';\n", 'latin1'))
  assert.equal(failed, true)
  assert.match(stderr, /script\.sql, line 2: invalid byte sequence.*\nHint: .*--encoding windows-1252/)
})

test('\\restrict disables backslash commands until its key is given', async () => {
  const { stdout, stderr } = await load(
    '\\restrict a\n\\echo 1\n\\unrestrict b\n\\unrestrict a\n\\echo 2',
    '--continue',
  )
  assert.equal(stdout, '2\n')
  assert.match(stderr, /\\echo is not allowed.*\n.*needs the key/)
})

test('the rows of a failed COPY do not run as SQL', async () => {
  const { stdout } = await load('copy nowhere from stdin;\nselect 1 as a;\n\\.\nselect 2 as b;', '--continue')
  assert.equal(stdout, 'b\n2\n')
})

test('COPY keeps an unterminated last row and a quoted CR, and reads standard input after -c', async () => {
  await db.query('create table line (text text)')
  await load('copy line from stdin csv;\n"a\r\nb"\nlast')
  await sql(['-c', 'copy line from stdin'], 'piped\n')
  assert.deepEqual(await db.sql`select text from line order by 1`, [
    { text: 'a\r\nb' },
    { text: 'last' },
    { text: 'piped' },
  ])
})

test('\\copy writes and reads a local file, and \\df lists functions', async () => {
  const path = join(directory, "it's to.csv")
  const file = `'${path.replace("'", "''")}'`
  await db.script('create table copied (n int, s text); create function twice(n int) returns int return 2 * n')
  const { stdout, stderr } = await load(
    `\\copy (select 1, 'a from b' from generate_series(1, 2)) to ${file} csv header\n\\copy copied (n, s) from ${file} with (format csv, header);\n\\df tw*\n`,
  )
  assert.equal(stderr, '')
  assert.match(stdout, /public,twice,integer,n integer,function/)
  assert.match((await load(`\\copy copied from ${file}\n`)).stderr, /lattice import FILE/)
  assert.match((await load(`\\copy missing to ${file}\n`)).stderr, /"missing" does not exist/)
  assert.match((await load(`\\copy copied from ${file} csv header\n\\copy copied from nowhere\n`)).stderr, /nowhere/)
  assert.deepEqual(await db.sql`select count(*) from copied where s = 'a from b'`, [{ count: 4 }])
})

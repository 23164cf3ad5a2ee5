/** Files as people and other tools save them: migrations, the configuration and keys. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { nodeIo } from '../io/node/index.ts'
import { readConfigFile } from '../node/config/config.ts'
import { readKeyFile } from '../security/index.ts'
import { readMigrations, statementsOf } from './migrate/migration-files.ts'

const io = nodeIo()
const directory = mkdtempSync(join(tmpdir(), 'lattice-edited-'))
after(() => io.stop().then(() => rmSync(directory, { recursive: true })))

function saved(bytes: Uint8Array): string {
  writeFileSync(join(directory, 'file'), bytes)
  return join(directory, 'file')
}

test('a comment begins the down section of a migration', async () => {
  const counts = async (text: string) => {
    writeFileSync(join(directory, '1_a.up.sql'), text)
    const [{ up, down }] = await readMigrations(directory)
    return [statementsOf(up).length, down && statementsOf(down).length]
  }
  const markers = ['-- migrate:down', '-- +goose Down', '-- +migrate Down notransaction', '-- Down Migration', '--Down']
  for (const marker of [...markers, '-- !Downs', '-- //@UNDO', '/* down */', '---- create above / drop below ----'])
    for (const end of ['\n', '\r\n', '\r'])
      assert.deepEqual(await counts(['create table a ();', marker, 'drop table a;'].join(end)), [1, 1], marker)
  const whole = "-- down to business\nselect '\n-- migrate:down\n';\n-- migrate:down\n-- drop table a;"
  assert.deepEqual(await counts(whole), [1, undefined])
})

test('a configuration is read in UTF-8 and UTF-16, and rejected in other encodings', async () => {
  const text = '{\n"data": "/Süd"}'
  const utf16 = () => Buffer.from(`\ufeff${text}`, 'utf16le')
  for (const bytes of [Buffer.from(`\ufeff${text}`), utf16(), utf16().swap16()])
    assert.deepEqual(await readConfigFile(io, saved(bytes)), { data: '/Süd' })
  await assert.rejects(readConfigFile(io, saved(Buffer.from(text, 'latin1'))), /line 2: invalid byte sequence/)
})

test('a key may end with a newline, and no hint overwrites it', async () => {
  const key = new Uint8Array(32).fill(10)
  const read = (ending: string) => readKeyFile(io, saved(Buffer.concat([key, Buffer.from(ending)])))
  for (const ending of ['', '\n', '\r\n']) assert.deepEqual(await read(ending), key)
  for (const ending of ['x', '\n\n', '\r\nx']) await assert.rejects(read(ending), { hint: /^Keep this file/ })
})

/** Input of COPY that is long, endless or cut off costs no more than its length, and is refused in time. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { open } from '../../client/index.ts'

const db = await open(':memory:')
await db.query('create table t (v text)')
after(() => db.close())

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const header = '5047434f50590aff0d0a00 00000000'
const copy = (format: string, input: Buffer[]) => db.copyIn(`copy t from stdin (format ${format})`, input)

test('a long record in small pieces is not copied again for each of them', async (t) => {
  const pieces = new Array(256).fill(Buffer.alloc(4096, 'x'))
  const inputs = {
    text: [...pieces, Buffer.from('\nlast')],
    csv: [Buffer.from('"'), ...pieces, Buffer.from('"\nlast\n')],
    binary: [hex(`${header} 00000000 0001 00100000`), ...pieces, hex('0001 00000004 6c617374 ffff')],
  }
  const concat = t.mock.method(Buffer, 'concat')
  for (const [format, input] of Object.entries(inputs)) {
    concat.mock.resetCalls()
    await copy(format, input)
    const copied = concat.mock.calls.reduce((sum, call) => sum + call.result!.length, 0)
    assert.ok(copied < 8 << 20, `${format}: ${copied} bytes`)
    assert.deepEqual((await db.query('delete from t returning length(v)')).rows, [{ length: 1 << 20 }, { length: 4 }])
  }
})

test('an endless line is refused', async () => {
  await assert.rejects(copy('text', new Array(5).fill(Buffer.alloc(65 << 20, 'x'))), {
    code: 'program_limit_exceeded',
    where: 'COPY t, line 1',
  })
})

test('lengths in binary input are not believed, nor is input without a whole header', async () => {
  for (const [rest, code] of [
    ['00000000 0001 7fffffff', 'program_limit_exceeded'],
    ['00000000 0001 fffffffe ffff', 'bad_copy_file_format'],
    ['7fffffff', 'bad_copy_file_format'],
    ['', 'bad_copy_file_format'],
  ])
    await assert.rejects(copy('binary', [hex(header + rest)]), { code }, rest)
})

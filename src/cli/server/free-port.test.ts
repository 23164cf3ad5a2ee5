import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { freePort } from './free-port.ts'

const sameDraw = { below: () => 7 }

test('equal random draws give different ports, also in another process, and each accepts a listener', async () => {
  const ports = [await freePort(sameDraw, '127.0.0.1')]
  ports.push(...(await Promise.all([freePort(sameDraw, '127.0.0.1'), freePort(sameDraw, '127.0.0.1')])))
  const script = `import { freePort } from ${JSON.stringify(import.meta.resolve('./free-port.ts'))}
    process.stdout.write(String(await freePort({ below: () => 7 }, '127.0.0.1')))`
  const other = Number(execFileSync(process.execPath, ['--input-type=module', '-e', script]))
  assert.equal(new Set([...ports, other]).size, 4)
  for (const port of ports) {
    const server = createServer().listen(port, '127.0.0.1')
    await once(server, 'listening')
    await once(server.close(), 'close')
  }
})

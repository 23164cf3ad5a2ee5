/** Runs the commands of the encryption and storage tier runbooks, and the offline commands on encrypted directories. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { open } from '../../src/client/open/open.ts'
import { directoryTrees } from '../../src/io/node/disk/directory-trees.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { keySource } from '../../src/node/config/at-rest.ts'
import { recoverCluster } from '../../src/node/recovery/recover.ts'
import { countRows, filesIn, fill, holdingMarker, newKey, newPath, start } from './at-rest-helpers.ts'
import { runbookSteps } from './runbook.ts'

const launcher = join(import.meta.dirname, '../../bin/lattice')
const run = promisify(execFile)

/** Gives `lattice` a free port, and waits for a starting node as an operator would. */
const prelude = `
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
lattice() {
  case $1 in
    start) exec "$LAUNCHER" "$@" --pg "127.0.0.1:$PORT" --http 127.0.0.1:0 ;;
    sql) shift
      until "$LAUNCHER" sql "$URL" "$@" 2>error; do grep -qiE 'connect|starting' error || { cat error >&2; return 1; }; sleep 0.2; done ;;
    *) "$LAUNCHER" "$@" ;;
  esac
}`

/** The steps share one shell, because they start and stop nodes as its jobs. */
async function runInOneShell(page: string, cwd: string): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const PORT = String((server.address() as AddressInfo).port)
  await once(server.close(), 'close')
  mkdirSync(cwd, { recursive: true })
  const env = { ...process.env, PORT, LAUNCHER: launcher, URL: `postgres://lattice@127.0.0.1:${PORT}/lattice` }
  const script = [prelude, ...runbookSteps(page).map((step) => step.script)].join('\n')
  return (await run('bash', ['-eu', '-c', script], { cwd, env, timeout: 240_000 })).stdout
}

test('the commands of the encryption runbook work', async () => {
  const directory = newPath('runbook')
  await (await open(`${directory}/data`)).close()
  const output = await runInOneShell('docs/operating/encryption.md', directory)
  assert.match(
    output,
    /"data_key":2.*Encrypted with master key \w{16} and data key 2\n.*checksums are valid.*"data_key":1/s,
  )
})

test('the commands of the storage tiers runbook work', async () => {
  const output = await runInOneShell('docs/operating/storage-tiers.md', newPath('runbook'))
  assert.match(output, /\.table.*40000.*Cold tier: \d+ SSTables.*zstd.*cold.*checksums are valid/s)
})

test('a restore writes an encrypted directory', async () => {
  const [backup, data, keyFile] = [newPath('backup'), newPath('data'), newKey()]
  const source = await start({ data: newPath('data'), keyFile: newKey() })
  await fill(source)
  await source.sql(`select lattice_backup('${backup}')`)
  await source.stop()
  await run(launcher, ['restore', '--from', backup, '--data', data, '--data-key-file', keyFile])
  assert.deepEqual(holdingMarker(data), [])
  await assert.rejects(run(launcher, ['storage', '--data', data]), /no key was given/)
  assert.equal(await (await start({ data, keyFile })).value(countRows), 3001)
})

test('recovery reads an encrypted survivor and its cold store, and encrypts the target', async () => {
  const [data, target, location, keyFile] = [newPath('data'), newPath('data'), newPath('objects'), newKey()]
  const survivor = await start({ data, keyFile, peer: '127.0.0.1:0', cold: { location, afterSeconds: 0 } })
  await fill(survivor)
  await survivor.engine.moveCold()
  await survivor.stop()
  const objects = filesIn(location)
  const io = nodeIo({ logLevel: 'silent' })
  const options = { io, survivors: [data], target, trees: directoryTrees, confirm: async () => true, cold: location }
  await assert.rejects(recoverCluster(options), /no key was given/)
  await recoverCluster({ ...options, masterKeys: [await keySource(io, { keyFile })!()] }).finally(() => io.stop())
  assert.deepEqual([holdingMarker(target), filesIn(location)], [[], objects])
  assert.equal(await (await start({ data: target, keyFile, peer: '127.0.0.1:0' })).value(countRows), 3001)
})

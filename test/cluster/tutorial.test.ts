/** Follows docs/tour/tutorial.md on real processes, with free ports in place of the given and the default ones. */
import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { until } from '../wait.ts'
import { launcher } from './node-process.ts'
import { freePort } from './process-cluster.ts'

const root = join(import.meta.dirname, '../..')

async function stop(node: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (node.kill(signal)) await once(node, 'exit')
}

test('the tutorial runs from its first query to the loss of a node', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lattice-tutorial-'))
  const nodes: ChildProcess[] = []
  t.after(async () => {
    await Promise.all(nodes.map((node) => stop(node, 'SIGKILL')))
    rmSync(cwd, { recursive: true })
  })
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/latticedb'))

  const original = readFileSync(join(root, 'docs/tour/tutorial.md'), 'utf8')
  const address = /127\.0\.0\.1:\d+/g
  const free: Record<string, string> = {}
  for (const [given] of original.matchAll(address)) free[given] ??= `127.0.0.1:${await freePort()}`
  const [pg, http] = [free['127.0.0.1:7432'], free['127.0.0.1:7480']]
  const url = `postgres://lattice@${pg}/lattice`
  const page = original.replace(address, (given) => free[given])
  const blocks = [...page.matchAll(/^```\w+\n([\s\S]*?)\n```/gm)].map(([, text]) => text)
  const [program, serve, query, backups, members, update, ...untested] = blocks
  assert.deepEqual(untested, [])

  const shell = (line: string): string[] => ['-c', `exec ${line.replace('npx lattice', `'${launcher}'`)}`]
  const run = async (line: string): Promise<string> => (await promisify(execFile)('sh', shell(line), { cwd })).stdout
  const runProgram = (text: string): Promise<string> => {
    writeFileSync(join(cwd, 'bank.mjs'), text)
    return run(`'${process.execPath}' bank.mjs`)
  }
  const start = (line: string): Promise<ChildProcess> => {
    const node = spawn('sh', shell(line.includes('--pg') ? line : `${line} --pg ${pg} --http ${http}`), { cwd })
    nodes.push(node)
    let log = ''
    return new Promise((resolve, reject) => {
      node.stderr.on('data', (chunk) => (log += chunk).includes('"event":"ready"') && resolve(node))
      node.once('exit', () => reject(new Error(`${line}\n${log}`)))
    })
  }

  assert.match(await runProgram(program), /balance: 70.*balance: 30/s)

  const server = await start(serve)
  assert.match(await runProgram(program.replace('./bank', url)), /balance: 40.*balance: 60/s)
  assert.match(await run(query), /40.*60/s)

  const [backup, verify] = backups.split('\n')
  await run(`${backup} --url ${url}`)
  await run(verify)

  await stop(server, 'SIGINT')
  const [founder, ...joiners] = members.split('\n')
  const first = await start(founder)
  await Promise.all(joiners.map(start))
  const [, status, pending] = /Wait until `(.*)` no longer says `(.*)`/.exec(page)!
  await until('three replicas', 120_000, async () => !(await run(`${status} --http ${http}`)).includes(pending))

  await stop(first, 'SIGINT')
  assert.match(await run(update), /41.*61/s)
  await start(founder)
  assert.match(await run(query), /41.*61/s)
})

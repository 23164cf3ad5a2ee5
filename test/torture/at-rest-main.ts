/**
 * Power cuts during key rotations, the encryption of a plaintext directory and tier moves. It runs as its own process
 * because it watches node:crypto for repeated nonces and may load a planted bug.
 *
 *   node test/torture/at-rest-main.ts [--seed S] [--cuts N] [--plant NAME]
 */
import { strict as assert } from 'node:assert'
import crypto, { type KeyObject } from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { parseArgs } from 'node:util'
import { plant } from '../sim/negative/plant.ts'
import { atRestPlants } from './at-rest-plants.ts'
import type { Plan } from './torture.ts'

const text = { type: 'string' } as const
const { seed = '1', cuts = '40', plant: bug } = parseArgs({ options: { seed: text, cuts: text, plant: text } }).values
if (bug !== undefined) plant(atRestPlants.find(({ name }) => name === bug)!)

const nonces = new Set<string>()
let repeats = 0
crypto.createCipheriv = new Proxy(crypto.createCipheriv, {
  apply(create, self, args: [string, KeyObject, Uint8Array]) {
    const use = Buffer.concat([args[1].export(), args[2]]).toString('hex')
    if (nonces.has(use)) repeats++
    nonces.add(use)
    return Reflect.apply(create, self, args)
  },
})
syncBuiltinESMExports()
const { AtRest } = await import('./at-rest.ts')
const { torture } = await import('./torture.ts')

const modes = [
  { encryptFrom: 0, cold: false },
  { encryptFrom: 0, cold: true },
  { encryptFrom: 1, cold: true },
  { encryptFrom: undefined, cold: true },
]
for (let i = 0; i < Number(cuts); i++) {
  const mode = modes[i % modes.length]
  const plan: Plan = {
    seed: `${seed} ${i}`,
    rounds: 60,
    lives: 6,
    laterCuts: 400,
    atRest: (world, disk) => new AtRest(world, disk, mode),
  }
  nonces.clear()
  try {
    await torture(plan, 1 + ((i * 7919) % 600))
    assert.equal(repeats, 0, 'nonce reused')
  } catch (error) {
    console.error(error, `\nreplay: node test/torture/at-rest-main.ts --seed ${seed} --cuts ${i + 1}`)
    process.exit(1)
  }
}
assert.ok(AtRest.seen.rotations > 0 && AtRest.seen.coldTables > 0, 'the runs rotate keys and move tables')
console.log(AtRest.seen)

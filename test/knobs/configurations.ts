/** The knob configurations that tests run under (docs/contributing/knobs.md). */

import { chooseKnobs, type Knobs, knobs, parseKnobs, setKnobs } from '../../src/base/index.ts'
import { serviceKnobs } from '../../src/base/knobs/service.ts'
import { syncKnobs } from '../../src/base/knobs/sync.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'

export const defaultKnobs: Knobs = chooseKnobs((knob) => knob.default)

/** Every fast path is off, so the general paths run. */
export const generalKnobs: Knobs = chooseKnobs((knob) => (typeof knob.default === 'boolean' ? false : knob.default))

/** Every threshold has its most extreme value, and every fast path is on. */
export const tinyKnobs: Knobs = chooseKnobs((knob) => (typeof knob.default === 'number' ? knob.tests[0] : knob.default))

/** Gives about `share` of the knobs a test value. A knob's draw depends only on the seed and its name. */
export function drawKnobs(seed: string | number, share = 0.4): Knobs {
  return chooseKnobs((knob, name) => {
    const random = new SimRandom(`${seed}/knob/${name}`)
    return random.chance(share) ? random.pick(knob.tests) : knob.default
  })
}

/** Returns the knobs that differ from their defaults, in the syntax of LATTICE_KNOBS. */
export function formatKnobs(values: Partial<Knobs>): string {
  return Object.entries(values)
    .filter(([name, value]) => value !== defaultKnobs[name as keyof Knobs])
    .map(([name, value]) => `${name}=${value}`)
    .join(',')
}

/** Returns `defaults`, `general`, `tiny` or `draw:SEED`, with the changes that follow it: `tiny,indexUnion=false`. */
export function configuration(text: string): Knobs {
  const [name, ...changes] = text.split(',')
  const named: Record<string, Knobs> = { defaults: defaultKnobs, general: generalKnobs, tiny: tinyKnobs }
  const base = name.startsWith('draw:') ? drawKnobs(name.slice('draw:'.length)) : named[name]
  if (base === undefined) throw new Error(`unknown configuration '${name}': use defaults, general, tiny or draw:SEED`)
  // Whether a statement reuses its plan must not depend on the speed of the machine.
  return { ...base, slowStatementReplan: false, ...parseKnobs(changes.join(',')) }
}

/** Runs `work`, which opens and closes its own databases, with the given knobs. */
export async function withKnobs<T>(values: Partial<Knobs>, work: () => Promise<T>): Promise<T> {
  const before = { ...knobs }
  setKnobs(values)
  try {
    return await work()
  } finally {
    setKnobs(before)
  }
}

/**
 * Runs a simulation of a feature under the knobs of its seed. By the seed's last number, modulo 3, the knobs of the services
 * and of peer replication are drawn (0), keep their defaults (1) or are tiny (2). The swarm covers the other layers.
 */
export function withFeatureKnobs<T>(seed: string, work: () => Promise<T>): Promise<T> {
  const values = [drawKnobs(seed), defaultKnobs, tinyKnobs][Number(/\d{0,9}$/.exec(seed)![0]) % 3]
  return withKnobs(featureKnobs(values), work)
}

export function featureKnobs(values: Knobs): Partial<Knobs> {
  const isOfFeature = (name: string): boolean =>
    name in serviceKnobs || name in syncKnobs || /quorum|rangeSync|antiEntropy/i.test(name)
  return Object.fromEntries(Object.entries(values).filter(([name]) => isOfFeature(name)))
}

/** The knob configurations that tests run under (docs/contributing/knobs.md). */
import { chooseKnobs, type Knobs } from '../../src/base/index.ts'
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

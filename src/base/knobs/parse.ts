/** The text form of knob values, which passes them to a server process in LATTICE_KNOBS. */
import { DbError } from '../error.ts'
import { type Knobs, knobs } from './knobs.ts'

/** Parses `name=value,name=value`. Raises config_file_error. */
export function parseKnobs(text: string): Partial<Knobs> {
  const items = text.split(',').filter((item) => item !== '')
  return Object.fromEntries(items.map(parseKnob))
}

function parseKnob(item: string): [string, number | boolean] {
  const [name] = item.split('=', 1)
  const value = item.slice(name.length + 1)
  if (!Object.hasOwn(knobs, name)) {
    throw new DbError('config_file_error', `unknown knob "${name}"`, {
      hint: 'Knobs are for tests and change between releases. Remove it from LATTICE_KNOBS.',
    })
  }
  const isSwitch = typeof knobs[name as keyof Knobs] === 'boolean'
  if (isSwitch && (value === 'true' || value === 'false')) return [name, value === 'true']
  if (!isSwitch && value.trim() !== '' && Number(value) >= 0) return [name, Number(value)]
  throw new DbError('config_file_error', `invalid value for knob "${name}": "${value}"`, {
    hint: isSwitch ? 'Use true or false.' : 'Use a number that is not negative.',
  })
}

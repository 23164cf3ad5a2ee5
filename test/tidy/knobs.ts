/** Rules for the knob registry (docs/contributing/knobs.md). */
import type { Violation } from './rules.ts'

const constant = /^(\/\*\* .*\n)?(?:export )?const (\w+) = \d/gm
const thresholdName = /^(max|min|most|least|few|many|long|short)|(Rows|Bytes|Entries|Keys|Items|Ms|Micros)$/
const classified = /^\/\*\* (Limit|Format|Estimate|Deadline): /

function violationAt(file: string, text: string, index: number, what: string): Violation {
  return { file, line: text.slice(0, index).split('\n').length, what }
}

/** Returns the constants that look like thresholds and do not say why they are no knobs. `what` is the name. */
export function bareThresholds(file: string, text: string): Violation[] {
  if (!/^src\/(sql|storage|wire|operations|modes|models|backup|jobs|replication\/stream)\//.test(file)) return []
  return [...text.matchAll(constant)]
    .filter(([, comment = '', name]) => thresholdName.test(name) && !classified.test(comment))
    .map((match) => violationAt(file, text, match.index, match[2]))
}

/** Such a read would keep the default, whatever a test sets later. */
export function readsWhileLoading(file: string, text: string): Violation[] {
  const reads = text.matchAll(/^(?:export )?(?:const|let) [^=\n]*=(?:(?!=>).)*\bknobs\b/gm)
  return [...reads].map(({ index }) => violationAt(file, text, index, 'a knob is read while the module loads'))
}

export function unusedKnobs(names: readonly string[], source: string): string[] {
  const used = new Set(source.match(/\bknobs\.\w+|\{[\w\s,]+\} = knobs\b/g)?.flatMap((use) => use.split(/\W+/)))
  return names.filter((name) => !used.has(name))
}

export function unusedProbes(names: readonly string[], source: string): string[] {
  const used = new Set(source.match(/\bprobe\(\s*.*/g)?.flatMap((call) => call.split(/['"]/)))
  return names.filter((name) => !used.has(name))
}

/** Writes each time zone's abbreviations into pg_timezone_names.json, from zdump: `node tools/zone-labels.ts`. Run it after catalog-data.ts. */
import { execFileSync } from 'node:child_process'
import { zoneNames } from '../src/sql/types/datetime/time-zone.ts'
import { write } from './catalog-files.ts'

function secondsOf(text: string): number {
  const [hours, minutes = 0, seconds = 0] = text.match(/\d\d/g)!.map(Number)
  return (text[0] === '-' ? -1 : 1) * (hours * 3600 + minutes * 60 + seconds)
}

/** Returns `offset=label`, or `offset=label=since` where an offset was renamed, the latest first. An empty label is the offset itself. */
function labelsOf(zone: string): string {
  const known = new Map<number, string>()
  const entries: string[] = []
  for (const line of execFileSync('zdump', ['-i', '-c', '2040', zone], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .slice(1)) {
    const [day, time, written, label = ''] = line.split('\t')
    const offset = secondsOf(written)
    const since = known.has(offset) ? `=${Date.parse(day) / 1000 + secondsOf(time) - offset}` : ''
    if (label !== (known.get(offset) ?? (offset % 300 === 0 ? '' : 'LMT')))
      entries.unshift(`${offset}=${label}${since}`)
    known.set(offset, label)
  }
  return entries.join(' ') || '\\N'
}

write({
  pg_timezone_names: { columns: ['name', 'letters'], rows: zoneNames().map((zone) => `${zone}\t${labelsOf(zone)}`) },
})

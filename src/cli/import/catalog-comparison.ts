/** Lists the objects of two databases with the same queries, and compares them by name. The publication plays no part. */
import { catalogQueries } from './catalog-queries.ts'
import { isUsed, listRoles } from './role-copy.ts'
import type { Server } from './servers.ts'
import { digestOf } from './source-inventory.ts'

/** Aspects, such as `owner`, by object, such as `table public.item`. */
export type Listing = ReadonlyMap<string, Readonly<Record<string, string>>>

export interface Difference {
  readonly object: string
  /** `existence`, or an aspect of the listing. Servers may spell an equal `definition` differently. */
  readonly aspect: string
  readonly source: string | undefined
  readonly target: string | undefined
}

/** Merges the grantors of an access control list, and leaves MAINTAIN out. */
function privilegesOf(items: readonly string[]): string[] {
  const grants = items.map((item) => /^("(?:[^"]|"")*"|[^=]*)=([^/]*)/.exec(item)!)
  return [...Map.groupBy(grants, ([, grantee]) => grantee.replaceAll('"', ''))].flatMap(([grantee, own]) => {
    const letters = new Set(own.flatMap(([, , text]) => text.match(/[^m*]\*?/g) ?? []))
    return letters.size === 0 ? [] : `${grantee || 'public'}=${[...letters].sort().join('')}`
  })
}

export async function listCatalog(server: Server, side: 'source' | 'target'): Promise<Listing> {
  const listing = new Map<string, Record<string, string>>()
  const [[version]] = await server.query('show server_version_num')
  for (const query of catalogQueries(side === 'target' || Number(version) >= 170_000))
    for (const [object, json] of await server.query(query)) {
      const aspects = Object.entries<string | string[] | null>(JSON.parse(json!)).map(([aspect, value]) => [
        aspect,
        Array.isArray(value)
          ? (aspect === 'privileges' ? privilegesOf(value) : value).sort().join(', ')
          : (value ?? ''),
      ])
      listing.set(object!, Object.fromEntries(aspects))
    }
  for (const { name, attributes, password, memberships, comment } of await listRoles(
    server,
    side === 'source' ? isUsed : undefined,
  ))
    listing.set(`role ${name}`, {
      attributes,
      comment: comment ?? '',
      memberships: Array.from(memberships, ([role, options]) => `${role}${options && ` (${options})`}`)
        .sort()
        .join(', '),
      ...(password?.startsWith('SCRAM') && { password: `digest ${digestOf(password)}` }),
    })
  return listing
}

/** The parts of a missing relation are not listed, and neither are the target's other roles. */
export function compareCatalogs(source: Listing, target: Listing): Difference[] {
  const objects = [...new Set([...source.keys(), ...target.keys()])]
  const lone = new Set(objects.filter((object) => source.has(object) !== target.has(object)))
  return objects.flatMap((object): Difference[] => {
    const [theirs, ours] = [source.get(object), target.get(object)]
    if (theirs !== undefined && ours !== undefined)
      return Object.keys(theirs)
        .filter((aspect) => theirs[aspect] !== ours[aspect])
        .map((aspect) => ({ object, aspect, source: theirs[aspect], target: ours[aspect] }))
    const whole = / of (.*)$/s.exec(object)?.[1]
    if (['table', 'view', 'materialized view', 'type'].some((kind) => lone.has(`${kind} ${whole}`))) return []
    if (theirs === undefined && object.startsWith('role ')) return []
    return [{ object, aspect: 'existence', source: theirs && 'present', target: ours && 'present' }]
  })
}

export function describeDifference({ object, aspect, source, target }: Difference): string {
  if (aspect === 'existence') return `${object}: only on the ${source === undefined ? 'target' : 'source'}`
  const shown = (text = ''): string => text.replace(/\s+/g, ' ').trim().slice(0, 300) || 'none'
  return `${object}: different ${aspect}\n  source: ${shown(source)}\n  target: ${shown(target)}`
}

export const fingerprintOf = (difference: Difference): string => digestOf(JSON.stringify(difference))

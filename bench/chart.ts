/** The chart that opens the benchmarks: headline ratios to PostgreSQL, as bars on a logarithmic axis. */
import type { Figure } from './results.ts'

const bars: readonly (readonly [label: string, file: string, row: RegExp])[] = [
  ['Point selects', 'pg', /^Point selects, prepared$/],
  ['TPC-H, no parallel workers', 'tpch', /^standalone, scale 1: geometric mean/],
  ['COPY', 'pg', /^COPY/],
  ['Statements of ORMs', 'apps', /^captured: geometric mean$/],
  ['TPC-B', 'pg', /^TPC-B$/],
  ['Index builds, by CPU', 'builds', /geometric mean$/],
  ['A web shop', 'apps', /^shop: geometric mean$/],
  ['TPC-C', 'tpcc', /^standalone: new orders$/],
  ['A large DELETE, by CPU', 'writes', /: DELETE$/],
  ['Three nodes: point selects', 'sysbench', /^three.nodes: point select$/],
  ['Three nodes: TPC-C', 'tpcc', /^three.nodes: new orders$/],
  ['Three nodes: sysbench read-write', 'sysbench', /^three.nodes: read write$/],
]

const rowHeight = 22
const top = 52
const xOf = (ratio: number): number => Math.round(520 + 70 * Math.max(-3.5, Math.min(2, Math.log2(ratio))))
const text = (x: number, y: number, anchor: string, words: string): string =>
  `<text x="${x}" y="${y}" text-anchor="${anchor}">${words}</text>`

/** Returns SVG. A figure that the results lack is marked as not measured. */
export function chartOf(results: ReadonlyMap<string, { readonly figures: readonly Figure[] }>): string {
  const bottom = top + rowHeight * bars.length
  const axis = [0.125, 0.25, 0.5, 1, 2, 4].flatMap((ratio) => [
    `<path d="M${xOf(ratio)} ${top - 4}V${bottom}" stroke="${ratio === 1 ? '#000' : '#ddd'}"/>`,
    text(xOf(ratio), top - 10, 'middle', `${ratio}×`),
  ])
  const rows = bars.flatMap(([label, file, row], i) => {
    const ratio = results.get(`${file}.json`)?.figures.find((figure) => row.test(figure.row))?.ratio
    const y = top + i * rowHeight
    if (ratio === undefined) return text(10, y + 13, 'start', `${label}: not measured`)
    return [
      text(10, y + 13, 'start', label),
      `<path d="M${xOf(1)} ${y}H${xOf(ratio)}v16H${xOf(1)}z" fill="${ratio < 1 ? '#d9822b' : '#2b6cb0'}"/>`,
      text(Math.max(xOf(1), xOf(ratio)) + 6, y + 13, 'start', ratio.toFixed(2)),
    ]
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="710" height="${bottom + 8}" font-family="sans-serif" font-size="13">`,
    '<title>Speed relative to PostgreSQL 15</title>',
    '<rect width="100%" height="100%" fill="#fff"/>',
    text(10, 20, 'start', 'Speed relative to PostgreSQL 15. Three nodes are compared with a primary and two standbys.'),
    ...axis,
    ...rows,
    '</svg>\n',
  ].join('\n')
}

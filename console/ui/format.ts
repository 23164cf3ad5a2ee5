/** Numbers, sizes and times for display. */

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const precise = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 })

export const number = (value: number): string =>
  (Math.abs(value) >= 100 ? whole : precise).format(Math.round(value * 100) / 100)

export const counted = (count: number, noun: string): string => `${number(count)} ${noun}${count === 1 ? '' : 's'}`

export const percent = (value: number): string => `${number(value)}%`

export function bytes(value: number): string {
  const power = Math.min(5, Math.max(0, Math.floor(Math.log2(Math.abs(value)) / 10)))
  return `${number(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`
}

export function duration(ms: number): string {
  if (ms < 1000) return `${number(ms)} ms`
  if (ms < 120_000) return `${number(ms / 1000)} s`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}

export const since = (timeMs: number): string => duration(Math.max(0, Math.round(Date.now() - timeMs)))

/** Local time. Swedish conventions give the ISO order. */
export const time = (timeMs: number): string => new Date(timeMs).toLocaleString('sv')

export const shortened = (text: string, length: number): string =>
  text.length > length ? `${text.slice(0, length)}…` : text

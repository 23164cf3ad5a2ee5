/** Runs a page's SQL as the logged-in role, and polls it. */
import { createContext, useCallback, useContext, useEffect, useRef, useState } from 'react'
import type { ResultPage, TextRow } from '../../src/wire/http/console/protocol.ts'
import { call } from './api.ts'
import { useSession } from './session.ts'

type Parameter = string | number | null

export interface Loaded<T> {
  /** The last good result, kept while a refresh fails. */
  readonly data?: T
  readonly error?: Error
  /** Such as the nodes that a cluster-wide view left out. */
  readonly warnings?: readonly string[]
  reload(): void
}

/** int2, int4, int8, oid, float4, float8 and numeric. */
export const numberTypes = new Set([21, 23, 20, 26, 700, 701, 1700])
const [bool, json, jsonb, timestamptz] = [16, 114, 3802, 1184]

/** Timestamps become milliseconds since 1970. Pages select arrays with to_json. */
function decode(text: string | null, type: number): unknown {
  if (text === null) return null
  if (numberTypes.has(type)) return Number(text)
  if (type === bool) return text === 't'
  if (type === json || type === jsonb) return JSON.parse(text)
  if (type === timestamptz) return Date.parse(text.replace(' ', 'T').replace(/\+00$/, 'Z'))
  return text
}

interface Result<Row> {
  readonly rows: Row[]
  readonly warnings: readonly string[]
}

export async function query<Row>(
  database: string,
  sql: string,
  values: readonly Parameter[] = [],
  signal?: AbortSignal,
): Promise<Result<Row>> {
  const body = { database, sql, values: values.map((value) => value?.toString() ?? null) }
  const { columns, rows, notices } = await call<ResultPage>('query', body, { signal })
  const decoded = (row: TextRow) => Object.fromEntries(columns.map(({ name, type }, i) => [name, decode(row[i], type)]))
  return { rows: rows.map(decoded) as Row[], warnings: [...new Set(notices)] }
}

export const PausedContext = createContext(false)

/** A slow load delays the next one, so requests never pile up. A new `key` drops the old data. */
export function usePolled<T>(
  key: string,
  load: (signal: AbortSignal) => Promise<T>,
  everyMs: number,
  pausedHere = false,
): Loaded<T> {
  const [state, setState] = useState<{ key: string; data?: T; error?: Error }>({ key })
  const paused = useContext(PausedContext) || pausedHere
  const latest = useRef({ load, paused })
  latest.current = { load, paused }
  const reloadNow = useRef(() => {})
  useEffect(() => {
    const unmounted = new AbortController()
    let loading = 0
    let sequence = 0
    const run = async () => {
      const own = ++sequence
      const current = () => own === sequence && !unmounted.signal.aborted
      loading++
      try {
        const data = await latest.current.load(AbortSignal.any([unmounted.signal, AbortSignal.timeout(30_000)]))
        if (current()) setState({ key, data })
      } catch (error) {
        if (current()) setState((old) => ({ key, data: old.key === key ? old.data : undefined, error: error as Error }))
      }
      loading--
    }
    reloadNow.current = run
    void run()
    const timer = setInterval(() => loading > 0 || document.hidden || latest.current.paused || run(), everyMs)
    return () => {
      unmounted.abort()
      clearInterval(timer)
    }
  }, [key, everyMs])
  const reload = useCallback(() => reloadNow.current(), [])
  return state.key === key ? { data: state.data, error: state.error, reload } : { reload }
}

interface QueryOptions {
  readonly values?: readonly Parameter[]
  readonly everyMs?: number
  readonly paused?: boolean
}

export function useQuery<Row>(sql: string, { values = [], everyMs = 5000, paused }: QueryOptions = {}): Loaded<Row[]> {
  const { database } = useSession()
  const load = (signal: AbortSignal) => query<Row>(database, sql, values, signal)
  const { data, ...state } = usePolled(JSON.stringify([database, sql, values]), load, everyMs, paused)
  return { ...state, data: data?.rows, warnings: data?.warnings }
}

/** Returns a function that runs a statement in the selected database. */
export function useRun(): <Row>(sql: string, ...values: Parameter[]) => Promise<Row[]> {
  const { database } = useSession()
  return async <Row>(sql: string, ...values: Parameter[]) => (await query<Row>(database, sql, values)).rows
}

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`

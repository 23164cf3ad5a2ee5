/** Known, intended differences. Each has a reason and a cap, so that a new bug cannot hide behind it in numbers. */
import type { Answer } from './databases.ts'

/** The size of the default run. A cap lies far enough above the counts of sampled seeds that no seed exceeds it by chance. */
const capStatements = 2400

interface Explanation {
  readonly reason: string
  /** The most statements that it may excuse in a run of up to `capStatements`; longer runs scale it. */
  readonly cap: number
  matches(sql: string, ours: Answer, theirs: Answer): boolean
}

export const explanations: readonly Explanation[] = [
  {
    reason:
      'Both refuse the statement; which of several errors comes first depends on the order of evaluation, which SQL leaves open.',
    cap: 12,
    matches: (_sql, ours, theirs) =>
      ours.error !== undefined && theirs.error !== undefined && isData(ours.error.code) && isData(theirs.error.code),
  },
  {
    reason: 'PostgreSQL 18 has infinite intervals; we are 15, where they are refused.',
    cap: 30,
    matches: (_sql, ours) =>
      /cannot (subtract|add) infinite|cannot subtract infinite timestamps|interval out of range|invalid input syntax for type interval: "-?infinity"/.test(
        ours.error?.message ?? '',
      ),
  },
  {
    reason: 'date_trunc of an infinite timestamp looks at its unit since PostgreSQL 17 only.',
    cap: 10,
    matches: (sql, _ours, theirs) =>
      sql.includes('date_trunc') && /^(unit|time zone) ".*" not recognized/.test(theirs.error?.message ?? ''),
  },
  {
    reason: 'Casts and functions that came after PostgreSQL 15.',
    cap: 45,
    matches: (_sql, ours) =>
      /cannot cast type (bytea to (integer|smallint|bigint)|(integer|smallint|bigint) to bytea)|function (pg_catalog\.)?jsonb?_strip_nulls\(\w+, /.test(
        ours.error?.message ?? '',
      ),
  },
  {
    reason:
      'PostgreSQL reads an untyped literal while it resolves the rest; we report first that no operator or function fits.',
    cap: 60,
    matches: (_sql, ours, theirs) =>
      /^42(883|846|804|725)$/.test(ours.error?.code ?? '') &&
      /^22/.test(theirs.error?.code ?? '') &&
      !/-- /.test(theirs.error!.message),
  },
  {
    reason:
      'Which arguments are NULL decides, while PostgreSQL plans, what else is computed. Plans for one table are shared by statements with other literals: a NULL that comes of those is met when its row is computed.',
    cap: 15,
    matches: (sql, ours, theirs) =>
      isData(ours.error?.code ?? '') &&
      (allNull(theirs) || (theirs.error === undefined && /\bcase\b/.test(sql))) &&
      sharesPlan(sql),
  },
  {
    reason: 'jsonb null becomes NULL in casts since PostgreSQL 18.',
    cap: 8,
    matches: (_sql, ours) => ours.error?.message.startsWith('cannot cast jsonb null to type') === true,
  },
  {
    reason:
      'The number of digits of a numeric power differs in the last place where the result is near a power of ten.',
    cap: 8,
    matches: (sql, ours, theirs) =>
      /\^|pow/.test(sql) && ours.error === undefined && theirs.error === undefined && sameNumbers(ours, theirs),
  },
  {
    reason: 'Basic regular expressions (flag b) are refused by name.',
    cap: 8,
    matches: (_sql, ours) => ours.error?.message === 'basic regular expressions are not supported',
  },
  {
    reason: 'PostgreSQL takes more texts for POSIX time zones: fractions of a second, numbers followed by words.',
    cap: 8,
    matches: (_sql, ours) => /^time zone ".*\d.*" not recognized/.test(ours.error?.message ?? ''),
  },
  {
    reason:
      'Which of several equal numerics of different scales, or equal intervals, stands for them all is left open (groups, set operations, min and max).',
    cap: 10,
    matches: (sql, ours, theirs) =>
      /union|intersect|except|distinct|group by|min\(|max\(|using/.test(sql) &&
      ours.error === undefined &&
      theirs.error === undefined &&
      plain(ours) === plain(theirs),
  },
  {
    reason: 'Text is written in UTF8 and LATIN1 only.',
    cap: 8,
    matches: (_sql, ours) => /^conversion to encoding ".*" is not supported/.test(ours.error?.message ?? ''),
  },
]

/** A statement whose literals are lifted out of its plan: one table or none, nothing but conditions and columns. */
function sharesPlan(sql: string): boolean {
  return !/\b(join|group by|with|union|intersect|except)\b|\(select\b/.test(sql) && /'|\d/.test(sql)
}

/** Errors of values, raised while rows are computed. */
function isData(code: string): boolean {
  return code.startsWith('22') || code === '0A000'
}

function allNull(a: Answer): boolean {
  return a.error === undefined && a.rows.every((r) => r.every((v) => v === null))
}

function sameNumbers(a: Answer, b: Answer): boolean {
  const number = (v: string | null) => (v === null ? 0 : Number(v))
  const near = (x: number, y: number) => x === y || Math.abs(x - y) <= 1e-12 * Math.abs(y) || Math.abs(x - y) < 1e-15
  return (
    a.rows.length === b.rows.length && a.rows.every((r, i) => r.every((v, k) => near(number(v), number(b.rows[i][k]))))
  )
}

/** The rows in one order, numbers without the zeros that end them, and thirty days as the month that they equal. */
function plain(a: Answer): string {
  const value = (v: string | null) =>
    v !== null && /^-?\d+\.\d+$/.test(v) ? v.replace(/\.?0+$/, '') : v === '30 days' ? '1 mon' : v
  return a.rows
    .map((r) => JSON.stringify(r.map(value)))
    .sort()
    .join()
}

/** Counts the statements that each explanation has excused. */
export class Exemptions {
  readonly #excused = new Map<Explanation, Set<string>>(explanations.map((e) => [e, new Set()]))

  /** Whether two different answers differ in a known way. A statement counts once, however often it is compared. */
  excuses(sql: string, ours: Answer, theirs: Answer): boolean {
    const explanation = explanations.find((e) => e.matches(sql, ours, theirs))
    if (explanation !== undefined) this.#excused.get(explanation)!.add(sql)
    return explanation !== undefined
  }

  /** Each explanation's count against its cap, for a run of so many statements. */
  usage(statements: number): { readonly exceeded: boolean; readonly text: string }[] {
    return Array.from(this.#excused, ([{ cap, reason }, excused]) => {
      const allowed = Math.ceil(cap * Math.max(1, statements / capStatements))
      const exceeded = excused.size > allowed
      const examples = exceeded ? [...excused].slice(0, 3).map((sql) => `\n  ${sql}`) : []
      return { exceeded, text: `${excused.size} excused, cap ${allowed}: ${reason}${examples.join('')}` }
    })
  }
}

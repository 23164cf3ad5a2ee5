/** One statement's outcome: a page of rows, a drawn plan, a command tag or an error. */
import { useState } from 'react'
import type { Column, TextRow } from '../../src/wire/http/console/protocol.ts'
import { ServerError } from '../data/api.ts'
import { toCsv } from '../data/csv.ts'
import { numberTypes } from '../data/query.ts'
import { download } from '../ui/download.ts'
import { counted, duration, shortened } from '../ui/format.ts'
import { Empty, ErrorNotice, Panel } from '../ui/panel.tsx'
import { type Explained, PlanTree } from '../ui/plan-tree.tsx'
import { Pager, Scrollable } from '../ui/table.tsx'
import type { EditorConnection, StatementResult } from './connection.ts'

const pageRows = 100
const jsonType = 114

function planOf({ tag, columns, rows }: StatementResult): Explained | undefined {
  const explained = tag === 'EXPLAIN' && columns[0].type === jsonType ? JSON.parse(rows[0][0]!)[0] : undefined
  return explained?.Plan ? explained : undefined
}

/** The line of the error, with a caret below it. */
function excerpt({ text, error }: StatementResult): string | undefined {
  const position = error instanceof ServerError ? error.failure.position : undefined
  if (position === undefined) return undefined
  const characters = [...text]
  const before = characters
    .slice(0, position - 1)
    .join('')
    .split('\n')
    .at(-1)!
    .slice(-60)
  const after = characters
    .slice(position - 1, position + 59)
    .join('')
    .split('\n')[0]
  return `${before}${after}\n${before.replace(/[^\t]/g, ' ')}^`
}

function Grid({ columns, rows }: { columns: readonly Column[]; rows: readonly TextRow[] }) {
  const alignment = (i: number) => (numberTypes.has(columns[i].type) ? 'numeric' : undefined)
  const heading = ({ name }: Column, i: number) => (
    <th key={i} scope="col" className={alignment(i)}>
      {name}
    </th>
  )
  const cell = (value: string | null, i: number) => (
    <td key={i} className={alignment(i)}>
      {value === null ? <i className="muted">NULL</i> : shortened(value, 2000)}
    </td>
  )
  const line = (row: TextRow, i: number) => <tr key={i}>{row.map(cell)}</tr>
  return (
    <Scrollable label="Result rows">
      <table className="result">
        <thead>
          <tr>{columns.map(heading)}</tr>
        </thead>
        <tbody>{rows.map(line)}</tbody>
      </table>
    </Scrollable>
  )
}

export function ResultPanel({ result, connection }: { result: StatementResult; connection: EditorConnection }) {
  const [page, setPage] = useState(0)
  const { rows, columns, tag, error, more } = result
  const plan = planOf(result)
  const turn = async (next: number) => {
    if (result.more && (next + 1) * pageRows > rows.length) await connection.fetchMore(result)
    if (next * pageRows < rows.length) setPage(next)
  }
  const exportRows = async () => {
    await connection.fetchAll(result)
    if (result.tag !== undefined)
      download(
        'result.csv',
        toCsv(
          columns.map(({ name }) => name),
          rows,
        ),
      )
  }
  const complete = tag !== undefined
  const fetched = `${counted(rows.length, 'row')}${complete ? '' : ' fetched'}`
  const actions = (
    <>
      <span className="muted">{duration(Math.round(result.elapsedMs))}</span>
      {rows.length > 0 && !plan && (complete || more) && (
        <button type="button" aria-disabled={connection.busy} onClick={exportRows}>
          Export CSV
        </button>
      )}
    </>
  )
  const caret = excerpt(result)
  return (
    <Panel title={error ? 'Error' : plan ? 'Plan' : columns.length > 0 ? fetched : tag || 'Done'} actions={actions}>
      {result.notices.length > 0 && <pre className="notice">{result.notices.join('\n')}</pre>}
      {error && <ErrorNotice error={error} />}
      {caret && <pre>{caret}</pre>}
      {plan && <PlanTree explained={plan} />}
      {!plan && columns.length > 0 && (
        <Grid columns={columns} rows={rows.slice(page * pageRows, (page + 1) * pageRows)} />
      )}
      {complete && columns.length > 0 && rows.length === 0 && <Empty>The statement returned no rows.</Empty>}
      {(more || rows.length > pageRows) && (
        <Pager page={page} pageRows={pageRows} total={rows.length} more={more} onPage={turn} />
      )}
      {!complete && !more && !error && (
        <p className="muted">The remaining rows were discarded. Run the statement again to see them.</p>
      )}
    </Panel>
  )
}

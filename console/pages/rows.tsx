/** A table's rows in key order. */
import { useState } from 'react'
import { quoteName, useQuery, useRun } from '../data/query.ts'
import { Action } from '../ui/action.tsx'
import { Await } from '../ui/panel.tsx'
import { column, Table, type TableColumn } from '../ui/table.tsx'
import { type Attribute, keysOf, NewRow, type Row, RowEditor } from './row-forms.tsx'

const maxRows = 200
const shownCharacters = 200

const attributesSql = `select attname as name, format_type(atttypid, atttypmod) as type, not attnotnull as nullable,
    (select array_position(conkey, attnum) from pg_constraint where conrelid = attrelid and contype = 'p') as key,
    has_column_privilege(attrelid, attnum, 'update') and attgenerated = '' and attidentity <> 'a' as editable,
    has_column_privilege(attrelid, attnum, 'insert') and attgenerated = '' and attidentity <> 'a'
      and (select relkind in ('r', 'p') from pg_class where oid = attrelid) as insertable,
    has_column_privilege(attrelid, attnum, 'select') as readable
  from pg_attribute where attrelid = $1 and attnum > 0 and not attisdropped order by attnum`

interface RowsProps {
  readonly table: string
  /** Those that the role can read. Without the whole key, none has one. */
  readonly attributes: readonly Attribute[]
  readonly insertable: readonly Attribute[]
}

function Rows({ table, attributes, insertable }: RowsProps) {
  const run = useRun()
  const [start, setStart] = useState('')
  const [editing, setEditing] = useState<Row | 'new'>()
  const keys = keysOf(attributes)
  const names = keys.map(({ name }) => `t.${quoteName(name)}`)
  const select = (isWhole: boolean) => {
    const texts = attributes.map(({ name, key }) => {
      const text = `${quoteName(name)}::text`
      return isWhole || key !== null ? text : `left(${text}, ${shownCharacters})`
    })
    return `select ${texts.map((text, i) => `${text} as c${i}`).join(', ')} from ${table} t`
  }
  const range = `${start === '' ? '' : ` where ${names[0]} >= $1`}${keys.length === 0 ? '' : ` order by ${names.join(', ')}`}`
  const rows = useQuery<Row>(`${select(false)}${range} limit ${maxRows}`, {
    values: start === '' ? [] : [start],
    everyMs: 30_000,
  })
  const edit = async (key: (string | null)[]) => {
    const [row] = await run<Row>(
      `${select(true)} where ${names.map((name, i) => `${name} = $${i + 1}`).join(' and ')}`,
      ...key,
    )
    if (row === undefined) throw new Error('The row has been deleted.')
    setEditing(row)
  }
  const keyOf = (row: Row) => keys.map((one) => row[`c${attributes.indexOf(one)}`])
  const columns: TableColumn<Row>[] = attributes.map(({ name }, i) => column(name, `c${i}`))
  if (keys.length > 0 && attributes.some(({ editable }) => editable))
    columns.unshift({
      title: 'Edit row',
      render: (row) => (
        <Action label={`Edit row ${keyOf(row).join(', ')}`} run={() => edit(keyOf(row))}>
          Edit
        </Action>
      ),
    })
  const close = () => {
    setEditing(undefined)
    rows.reload()
  }
  const from = keys.length > 0 && (
    <label>
      From {keys[0].name}
      <input onKeyDown={(event) => event.key === 'Enter' && setStart(event.currentTarget.value)} />
    </label>
  )
  const add = insertable.length > 0 && (
    <button type="button" onClick={() => setEditing('new')}>
      Add row
    </button>
  )
  return (
    <>
      {editing === 'new' && <NewRow table={table} attributes={insertable} onClose={close} />}
      {typeof editing === 'object' && (
        <RowEditor key={JSON.stringify(editing)} table={table} attributes={attributes} row={editing} onClose={close} />
      )}
      <Table
        title="Rows"
        source={rows}
        empty="It has no rows."
        actions={
          <>
            {from}
            {add}
          </>
        }
        columns={columns}
      />
    </>
  )
}

/** @param table its quoted name */
export function TableRows({ oid, table }: { oid: number; table: string }) {
  const attributes = useQuery<Attribute & { readable: boolean }>(attributesSql, { values: [oid], everyMs: 30_000 })
  return (
    <Await source={attributes}>
      {(all) => {
        const hasKey = all.every(({ key, readable }) => key === null || readable)
        const shown = all.filter(({ readable }) => readable).map((one) => (hasKey ? one : { ...one, key: null }))
        return (
          shown.length > 0 && (
            <Rows key={oid} table={table} attributes={shown} insertable={all.filter((one) => one.insertable)} />
          )
        )
      }}
    </Await>
  )
}

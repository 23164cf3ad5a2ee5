/** A table's rows in key order, and the form that edits one. */
import { useState } from 'react'
import type { ResultPage } from '../../src/wire/http/console/protocol.ts'
import { call } from '../data/api.ts'
import { quoteName, useQuery, useRun } from '../data/query.ts'
import { useSession } from '../data/session.ts'
import { Action } from '../ui/action.tsx'
import { Await, Panel } from '../ui/panel.tsx'
import { column, Table, type TableColumn } from '../ui/table.tsx'

const maxRows = 200
const shownCharacters = 200

interface Attribute {
  readonly name: string
  readonly type: string
  /** Its position in the primary key, if it is part of it. */
  readonly key: number | null
  readonly nullable: boolean
  readonly editable: boolean
}

/** Text by `c` and the index of the attribute. */
type Row = Readonly<Record<string, string | null>>

const attributesSql = `select attname as name, format_type(atttypid, atttypmod) as type, not attnotnull as nullable,
    (select array_position(conkey, attnum) from pg_constraint where conrelid = attrelid and contype = 'p') as key,
    has_column_privilege(attrelid, attnum, 'update') and attgenerated = '' and attidentity <> 'a' as editable,
    has_column_privilege(attrelid, attnum, 'select') as readable
  from pg_attribute where attrelid = $1 and attnum > 0 and not attisdropped order by attnum`

const keysOf = (attributes: readonly Attribute[]): Attribute[] =>
  attributes.filter(({ key }) => key !== null).sort((a, b) => a.key! - b.key!)

interface EditorProps {
  readonly table: string
  readonly attributes: readonly Attribute[]
  readonly row: Row
  onClose(): void
}

function RowEditor({ table, attributes, row, onClose }: EditorProps) {
  const { database } = useSession()
  const [draft, setDraft] = useState(row)
  const changed = attributes.filter((_, i) => draft[`c${i}`] !== row[`c${i}`])
  const save = async () => {
    const values: (string | null)[] = []
    const parameter = (from: Row, one: Attribute) => `$${values.push(from[`c${attributes.indexOf(one)}`])}`
    const assignments = changed.map((one) => `${quoteName(one.name)} = ${parameter(draft, one)}`)
    const tests = [
      ...keysOf(attributes).map((one) => `${quoteName(one.name)} = ${parameter(row, one)}`),
      ...changed.map(
        (one) => `${quoteName(one.name)}::text is not distinct from ${parameter(row, one)}::${one.type}::text`,
      ),
    ]
    const sql = `update ${table} set ${assignments.join(', ')} where ${tests.join(' and ')}`
    // Triggers need the role's own search path, which the connections of pages lack.
    const { connection } = await call<{ connection: string }>('connect', { database })
    const { tag } = await call<ResultPage>('execute', { connection, sql, values, limit: 1 }).finally(() =>
      call('close', { connection }),
    )
    if (tag === 'UPDATE 0')
      throw new Error(
        'Nothing was saved: the row has changed since it was opened, or a policy or trigger keeps it as it is.',
      )
    onClose()
  }
  return (
    <Panel title="Edit row">
      <div className="fields">
        {attributes.map(({ name, type, nullable, editable }, i) => {
          const value = draft[`c${i}`]
          const set = (next: string | null) => setDraft({ ...draft, [`c${i}`]: next })
          return (
            <div key={name}>
              <label htmlFor={`field-${i}`} title={type}>
                {name}
              </label>
              <textarea
                id={`field-${i}`}
                rows={value?.includes('\n') ? 4 : 1}
                value={value ?? ''}
                placeholder={value === null ? 'NULL' : undefined}
                disabled={!editable}
                onChange={(event) => set(event.target.value)}
              />
              {nullable && editable && (
                <label>
                  <input
                    type="checkbox"
                    aria-label={`${name} is NULL`}
                    checked={value === null}
                    onChange={(event) => set(event.target.checked ? null : (row[`c${i}`] ?? ''))}
                  />
                  NULL
                </label>
              )}
            </div>
          )
        })}
      </div>
      <div className="toolbar">
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <Action disabled={changed.length === 0} run={save}>
          Save
        </Action>
      </div>
    </Panel>
  )
}

/** @param attributes those that the role can read. Without the whole key, none has one. */
function Rows({ table, attributes }: Pick<EditorProps, 'table' | 'attributes'>) {
  const run = useRun()
  const [start, setStart] = useState('')
  const [editing, setEditing] = useState<Row>()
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
  return (
    <>
      {editing && (
        <RowEditor key={JSON.stringify(editing)} table={table} attributes={attributes} row={editing} onClose={close} />
      )}
      <Table title="Rows" source={rows} empty="It has no rows." actions={from} columns={columns} />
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
        return shown.length > 0 && <Rows key={oid} table={table} attributes={shown} />
      }}
    </Await>
  )
}

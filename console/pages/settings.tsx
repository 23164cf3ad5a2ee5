/** The settings of new sessions, which a superuser changes for the cluster with ALTER SYSTEM. */
import { useState } from 'react'
import { quoteName, useQuery, useRun } from '../data/query.ts'
import { Action } from '../ui/action.tsx'
import { Choice } from '../ui/choice.tsx'
import { column, Table } from '../ui/table.tsx'

interface Setting {
  readonly name: string
  readonly value: string
  readonly source: string
  readonly short_desc: string
  readonly editable: boolean
}

/** Leaves out the settings that the console's own connection overrides. */
const settingsSql = `select name, current_setting(name) as value, source, short_desc,
    context in ('user', 'superuser', 'sighup') and current_setting('is_superuser') = 'on' as editable
  from pg_settings where source <> 'client'
    and ($1 = 'all' or source = 'configuration file' or $1 = 'lattice' and name like 'lattice.%')
  order by name`

const scopes = [
  ['lattice', 'LatticeDB and changed'],
  ['changed', 'Changed'],
  ['all', 'All'],
] as const

function SettingEditor({ setting: { name, value, source }, onChange }: { setting: Setting; onChange(): void }) {
  const run = useRun()
  const [draft, setDraft] = useState(value)
  const target = name.split('.').map(quoteName).join('.')
  const literal = `E'${draft.replace(/['\\]/g, '$&$&')}'`
  return (
    <div className="toolbar">
      <input aria-label={name} value={draft} onChange={(event) => setDraft(event.target.value)} />
      {draft !== value && (
        <Action label={`Save ${name}`} run={() => run(`alter system set ${target} = ${literal}`).then(onChange)}>
          Save
        </Action>
      )}
      {source === 'configuration file' && (
        <Action label={`Reset ${name}`} run={() => run(`alter system reset ${target}`).then(onChange)}>
          Reset
        </Action>
      )}
    </div>
  )
}

export function SettingsPage() {
  const [scope, setScope] = useState('lattice')
  const settings = useQuery<Setting>(settingsSql, { values: [scope], everyMs: 15_000 })
  return (
    <Table
      title="Cluster settings"
      pageRows={30}
      source={settings}
      rowKey={({ name, value }) => `${name}=${value}`}
      empty="Every setting has its default."
      actions={<Choice label="Show" value={scope} options={scopes} onChange={setScope} />}
      columns={[
        column('Name', 'name', 'code'),
        {
          title: 'Value',
          field: 'value',
          render: (setting) =>
            setting.editable ? (
              <SettingEditor setting={setting} onChange={settings.reload} />
            ) : (
              <code>{setting.value}</code>
            ),
        },
        column('Source', 'source'),
        column('Description', 'short_desc'),
      ]}
    />
  )
}

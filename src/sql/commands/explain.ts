/** EXPLAIN: the plan as text or JSON; with ANALYZE it is run and counted. */

import { DbError } from '../../base/index.ts'
import { ParameterTypes, planWays } from '../bind/context.ts'
import { optionText } from '../ddl/storage-parameters.ts'
import { makePlan } from '../plan/plan.ts'
import type { CatalogAccess, DdlContext, SettingsAccess } from '../session/contexts.ts'
import type { Variables } from '../session/modules.ts'
import { lockedPlan } from '../session/portals/plan-locks.ts'
import { runPlan } from '../session/portals/run-plan.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { textField } from '../session/portals/utility-portal.ts'
import { executed } from '../session/statements/execute-arguments.ts'
import { bindQueryNode, isQuery } from '../session/statements/statements.ts'
import type { Field } from '../session-api.ts'
import { jsonOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { consistencyLines, consistencyOf } from './explain-consistency.ts'
import { explainXml, explainYaml } from './explain-formats.ts'
import { instrument } from './instrument.ts'
import { PlanReport, type ReportOptions } from './plan-report.ts'

interface Options extends ReportOptions {
  analyze: boolean
  verbose: boolean
  costs: boolean
  timing: boolean
  summary: boolean
  settings: boolean
  consistency: boolean
  format: 'text' | 'json' | 'xml' | 'yaml'
}

const switches = [
  'analyze',
  'verbose',
  'costs',
  'timing',
  'summary',
  'settings',
  'consistency',
  'buffers',
  'wal',
] as const

/** WAL adds nothing: a statement writes no log before it commits. */
function optionsOf(node: any): Options {
  const given = new Map<string, boolean>()
  let format: Options['format'] = 'text'
  for (const o of (node.options ?? []) as any[]) {
    const { defname, arg } = o.DefElem
    const text = optionText(arg).toLowerCase()
    if (defname === 'format') {
      if (text !== 'text' && text !== 'json' && text !== 'xml' && text !== 'yaml')
        throw new DbError('invalid_parameter_value', `unrecognized value for EXPLAIN option "format": "${text}"`)
      format = text
    } else if (!switches.includes(defname))
      throw new DbError('syntax_error', `unrecognized EXPLAIN option "${defname}"`)
    else if (['true', 'on', '1'].includes(text)) given.set(defname, true)
    else if (['false', 'off', '0'].includes(text)) given.set(defname, false)
    else throw new DbError('syntax_error', `${defname} requires a Boolean value`)
  }
  const analyze = given.get('analyze') ?? false
  for (const option of ['wal', 'timing'])
    if (given.get(option) && !analyze)
      throw new DbError('invalid_parameter_value', `EXPLAIN option ${option.toUpperCase()} requires ANALYZE`)
  return {
    analyze,
    verbose: given.get('verbose') ?? false,
    costs: given.get('costs') ?? true,
    timing: given.get('timing') ?? analyze,
    buffers: given.get('buffers') ?? false,
    summary: given.get('summary') ?? analyze,
    settings: given.get('settings') ?? false,
    consistency: given.get('consistency') ?? false,
    format,
  }
}

export function explainFields(_session: CatalogAccess, node: any): readonly Field[] {
  const field = textField('QUERY PLAN')
  return [optionsOf(node).format === 'json' ? { ...field, type: builtinType(jsonOid) } : field]
}

export function* explainCommand(session: DdlContext, node: any, text: string, given?: Variables): Command {
  const options = optionsOf(node)
  const execute = node.query.ExecuteStmt
  const variables = given ?? session.procedures.variables
  const { statement, values } =
    execute === undefined
      ? { statement: undefined, values: variables?.values ?? [] }
      : yield* executed(session, execute)
  // CREATE TABLE AS is shown as its query; ANALYZE would make the table.
  const created = options.analyze ? undefined : node.query.CreateTableAsStmt?.query
  const query = statement?.node ?? created ?? node.query
  if (!isQuery(Object.keys(query)[0]))
    throw new DbError('feature_not_supported', `EXPLAIN of this statement is not supported`)
  const parameters =
    statement === undefined
      ? (variables?.parameters ?? new ParameterTypes([]))
      : new ParameterTypes(statement.parameterTypes.map((t) => t.oid))
  let started = 0
  const make = () => {
    started = session.clock.monotonicMicros()
    const context = session.bindContext(statement?.text ?? text, parameters)
    const bound = bindQueryNode(context, query)
    if ((statement ?? given) !== undefined || variables === undefined) parameters.values = values
    return makePlan(context, bound, session.tables, session.tableRows, true)
  }
  const plan = options.analyze ? yield* lockedPlan(session, make, values) : make()
  const planned = session.clock.monotonicMicros()
  const roots = [plan.operator, ...plan.builder.subplans.map((s) => s.plan)]
  const reads = options.buffers ? session.database.store.engine.reads : undefined
  const measured = options.analyze ? instrument(roots, session.clock, options.timing, reads) : undefined
  const traffic = measured && session.transaction().isRemote() ? session.transaction().run : undefined
  const before = { requests: 0, bytes: 0, ...traffic }
  if (measured !== undefined) yield* runPlan(session, plan, [], values)
  const remote =
    traffic && options.summary
      ? { 'Remote Requests': traffic.requests - before.requests, 'Remote Bytes': traffic.bytes - before.bytes }
      : {}
  const done = session.clock.monotonicMicros()
  const report = new PlanReport(plan.operator, plan.builder, measured, options)
  const settings = options.settings ? planSettings(session) : []
  const consistency = options.consistency ? consistencyOf(session, plan) : []
  const times: [string, number][] = []
  if (options.summary) times.push(['Planning Time', (planned - started) / 1000])
  if (options.summary && options.analyze) times.push(['Execution Time', (done - planned) / 1000])
  if (options.format !== 'text') {
    const all: Record<string, unknown> = { Plan: report.json(), ...remote }
    if (options.settings) all.Settings = Object.fromEntries(settings)
    if (options.consistency) all.Consistency = consistency
    for (const [label, time] of times) all[label] = Number(time.toFixed(3))
    const json = JSON.stringify([all], undefined, 2)
    const write = options.format === 'xml' ? explainXml : explainYaml
    return { tag: 'EXPLAIN', rows: [[options.format === 'json' ? json : write(JSON.parse(json)[0])]] }
  }
  const lines = [...report.text(), ...consistencyLines(consistency)]
  if (settings.length > 0) lines.push(`Settings: ${settings.map(([name, value]) => `${name} = '${value}'`).join(', ')}`)
  for (const [label, count] of Object.entries(remote)) lines.push(`${label}: ${count}`)
  for (const [label, time] of times) lines.push(`${label}: ${time.toFixed(3)} ms`)
  return { tag: 'EXPLAIN', rows: lines.map((l) => [l]) }
}

/** What steers the planner, where it is not as usual. */
function planSettings({ settings }: SettingsAccess): [string, string][] {
  return planWays.filter((way) => !settings.on(`enable_${way}`)).map((way) => [`enable_${way}`, 'off'])
}

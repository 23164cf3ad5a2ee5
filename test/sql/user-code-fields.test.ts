/** Every descriptor field that can hold a user's expression or function states which role runs it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import previous from '../../src/sql/catalog/data/last-release.json' with { type: 'json' }

const source = readFileSync(new URL('../../src/sql/catalog/descriptors.ts', import.meta.url), 'utf8')

/**
 * `owner`: the system also runs it, through `asOwner`. Add a case to tenants.test.ts or stream/owners.test.ts.
 * `caller`: only a statement that names the object runs it. `none`: the field holds no code.
 */
const runsAs: Readonly<Record<string, 'owner' | 'caller' | 'none'>> = {
  'CastDescriptor.context': 'none',
  'CastDescriptor.func': 'caller',
  'CastDescriptor.sourceType': 'none',
  'CastDescriptor.targetType': 'none',
  'CollationDescriptor.locale': 'none',
  'CollationDescriptor.nondeterministic': 'none',
  'CollationDescriptor.provider': 'none',
  'Column.default': 'owner',
  'Column.generated': 'owner',
  'Column.notNullConstraint': 'none',
  'Column.notNullLocal': 'none',
  'Column.notNullName': 'none',
  'Column.position': 'none',
  'Column.virtual': 'none',
  'ColumnStatistics.elements': 'none',
  'Constraint.check': 'owner',
  'Constraint.notEnforced': 'none',
  'Constraint.period': 'none',
  'DatabaseDescriptor.builtinAcls': 'none',
  'DatabaseDescriptor.locale': 'none',
  'DatabaseDescriptor.provider': 'none',
  'ElementStatistics.frequencies': 'none',
  'ElementStatistics.rareFrequency': 'none',
  'EventDatabaseDescriptor.copiedEvents': 'none',
  'EventDatabaseDescriptor.rowSecurity': 'none',
  'EventDatabaseDescriptor.sqlDatabase': 'none',
  'ExtensionDescriptor.members': 'none',
  'FunctionDescriptor.default': 'caller',
  'FunctionDescriptor.final': 'caller',
  'FunctionDescriptor.step': 'caller',
  'IndexColumn.byLabels': 'none',
  'IndexColumn.byLength': 'none',
  'IndexColumn.expr': 'owner',
  'IndexColumn.locale': 'none',
  'IndexColumn.pivots': 'none',
  'IndexInfo.builtWith': 'none',
  'IndexInfo.copyOf': 'none',
  'IndexInfo.postingLists': 'none',
  'IndexInfo.predicate': 'owner',
  'IndexInfo.withoutOverlaps': 'none',
  'MembershipGrant.admin': 'none',
  'MembershipGrant.grantor': 'none',
  'MembershipGrant.role': 'none',
  'MembershipGrant.set': 'none',
  'OperatorDescriptor.commutator': 'none',
  'OperatorDescriptor.func': 'caller',
  'OperatorDescriptor.hashes': 'none',
  'OperatorDescriptor.joinEstimator': 'none',
  'OperatorDescriptor.leftType': 'none',
  'OperatorDescriptor.merges': 'none',
  'OperatorDescriptor.negator': 'none',
  'OperatorDescriptor.restrictEstimator': 'none',
  'OperatorDescriptor.rightType': 'none',
  'Partitioning.builtWith': 'none',
  'Partitioning.exprs': 'owner',
  'Policy.check': 'caller',
  'Policy.using': 'caller',
  'PublishedTable.where': 'caller',
  'RelationDescriptor.emptiedStorage': 'none',
  'RelationDescriptor.job': 'none',
  'RelationDescriptor.disabledKeys': 'none',
  'RelationDescriptor.modeChange': 'none',
  'RelationDescriptor.replacedStorages': 'none',
  'RelationDescriptor.storages': 'none',
  'RelationDescriptor.triggerStates': 'none',
  'RelationDescriptor.view': 'owner',
  'RoleDescriptor.membershipOptions': 'none',
  'Rule.query': 'caller',
  'SqlBody.statements': 'caller',
  'StatisticsDescriptor.expressions': 'none',
  'TriggerDescriptor.func': 'owner',
  'TriggerDescriptor.when': 'owner',
  'TriggerState.trigger': 'none',
  'TypeDescriptor.check': 'owner',
  'TypeDescriptor.default': 'owner',
  'TypeDescriptor.notNullConstraint': 'none',
  'TypeDescriptor.stored': 'none',
}

/** Lists the fields with an expression, a query or a function's OID, and those whose names the previous release lacks. */
function candidates(text: string): string[] {
  const found = new Set<string>()
  for (const [, owner, body] of text.matchAll(/^(?:export )?(?:interface|type) (\w+)(.*(?:\n[ }].*)*)/gm))
    for (const [, name, type] of body.matchAll(/readonly (\w+)\??: ([^;{\n]*)/g))
      if (
        /\b(Expr|Query)\b/.test(type) ||
        /^(funcs?|step|final|procedure)$/.test(name) ||
        !(name in previous.fields) ||
        `${owner}.${name}` in runsAs
      )
        found.add(`${owner}.${name}`)
  return [...found].sort()
}

test('each field that can hold code has an entry', () => {
  assert.deepEqual(candidates(source), Object.keys(runsAs).sort())
})

test('planted bugs: a new expression, function or unknown field is found', () => {
  for (const field of ['check?: Expr', 'func: number', 'validator: number']) {
    const planted = source.replace('export interface TimeSeries {', `$&\n  readonly ${field}`)
    assert.equal(candidates(planted).filter((name) => !(name in runsAs)).length, 1, field)
  }
})

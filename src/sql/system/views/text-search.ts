/** The users' rows of pg_ts_config, pg_ts_config_map and pg_ts_dict. */

import { quoteLiteral } from '../../deparse/expression.ts'
import { defaultParser } from '../../functions/string/text-search.ts'
import { define } from './relation.ts'

export function defineTextSearch(): void {
  define('pg_ts_config', function* (s) {
    for (const { kind, oid, name, schema, owner } of s.catalog.searchObjects())
      if (kind === 'searchConfiguration')
        yield { oid, cfgname: name, cfgnamespace: schema, cfgowner: owner, cfgparser: defaultParser }
  })
  define('pg_ts_config_map', function* (s) {
    for (const o of s.catalog.searchObjects())
      for (const { token, dictionaries } of o.kind === 'searchConfiguration' ? o.mappings : [])
        yield* dictionaries.map((mapdict, i) => ({ mapcfg: o.oid, maptokentype: token, mapseqno: i + 1, mapdict }))
  })
  define('pg_ts_dict', function* (s) {
    for (const o of s.catalog.searchObjects()) {
      if (o.kind !== 'searchDictionary') continue
      const dictinitoption = o.parameters.map(([name, value]) => `${name} = ${quoteLiteral(value)}`).join(', ') || null
      yield {
        oid: o.oid,
        dictname: o.name,
        dictnamespace: o.schema,
        dictowner: o.owner,
        dicttemplate: o.template,
        dictinitoption,
      }
    }
  })
}

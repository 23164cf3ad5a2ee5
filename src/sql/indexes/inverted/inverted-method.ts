/** The inverted index method: GIN, and GiST over tsvector, hstore, trigrams and ltree. tokens.ts has the layout. */

import type { IndexMethod } from '../../methods/index-method.ts'
import { typeOf } from '../../plan/expressions/compile.ts'
import { hstoreOid, textOid } from '../../types/oids.ts'
import { invertedPaths } from './inverted-path.ts'
import { InvertedWriter, ListedWriter } from './inverted-writer.ts'
import { labelTokens } from './label-path.ts'
import { entryTokens, isInvertedInGist, isScalarInGin, tokensOf } from './tokens.ts'

export const invertedMethod: IndexMethod = {
  name: 'inverted',
  keyTypes: [textOid],
  owns: ({ method, columns, exclusion }) =>
    method === 'gin' || (method === 'gist' && exclusion === undefined && isInvertedInGist(columns[0])),
  accessMethods: [
    {
      name: 'gin',
      oid: 2742,
      multicolumn: true,
      hasDefaultClass: (type, { catalog }) =>
        isScalarInGin(type)
          ? type.kind !== 'd' && catalog.extensionNamed('btree_gin') !== undefined
          : type.oid === hstoreOid || type.name === 'jsonb' || type.name === 'tsvector' || type.category === 'A',
    },
  ],
  // PostgreSQL's GiST stores signatures of this length. Entries here are exact, so the option is only checked.
  classParameters: (accessMethod) => (accessMethod === 'gist' ? { siglen: [1, 2024] } : undefined),
  paths: invertedPaths,
  writer(index, scope) {
    const tokens = index.access.info.columns.map((column) => {
      if (column.byLabels) return labelTokens
      const type = typeOf(scope, column.type)
      return tokensOf(type, column.opclass, type.element === 0 ? undefined : typeOf(scope, type.element))
    })
    const Writer = index.access.info.postingLists ? ListedWriter : InvertedWriter
    return new Writer(index, (value, column) => entryTokens(tokens[column], value, column))
  },
}

/** All DDL commands. */

import { grantCommands } from './access/grants.ts'
import { ownershipCommands } from './access/ownership.ts'
import { policyCommands } from './access/policies.ts'
import { roleCommands } from './access/roles.ts'
import { collationCommands } from './collations.ts'
import type { CommandTable } from './context.ts'
import { alterSystemCommands } from './database/alter-system.ts'
import { databaseCommands } from './database/databases.ts'
import { defaultSettingCommands } from './database/default-settings.ts'
import { extensionCommands } from './database/extensions.ts'
import { schemaCommands } from './database/schemas.ts'
import { dropCommands } from './drop.ts'
import { indexCommands } from './index/indexes.ts'
import { publicationCommands } from './publication/publications.ts'
import { renameCommands } from './rename.ts'
import { castCommands } from './routine/casts.ts'
import { functionCommands } from './routine/functions.ts'
import { operatorCommands } from './routine/operators.ts'
import { ruleCommands } from './routine/rules.ts'
import { triggerCommands } from './routine/triggers.ts'
import { sequenceCommands } from './sequences.ts'
import { guardingStoredNames } from './stored-names.ts'
import { alterTableCommands } from './table/alter-table.ts'
import { invalidationCommands } from './table/invalidate-constraints.ts'
import { statisticsCommands } from './table/statistics.ts'
import { tableCommands } from './table/tables.ts'
import { textSearchCommands } from './text-search.ts'
import { typeCommands } from './type/types.ts'
import { viewCommands } from './views.ts'

export const ddlCommands: CommandTable = guardingStoredNames({
  ...tableCommands,
  ...indexCommands,
  ...sequenceCommands,
  ...dropCommands,
  ...alterTableCommands,
  ...viewCommands,
  ...schemaCommands,
  ...databaseCommands,
  ...typeCommands,
  ...renameCommands,
  ...roleCommands,
  ...grantCommands,
  ...ownershipCommands,
  ...defaultSettingCommands,
  ...alterSystemCommands,
  ...extensionCommands,
  ...functionCommands,
  ...castCommands,
  ...operatorCommands,
  ...triggerCommands,
  ...policyCommands,
  ...ruleCommands,
  ...statisticsCommands,
  ...publicationCommands,
  ...collationCommands,
  ...textSearchCommands,
  ...invalidationCommands,
})

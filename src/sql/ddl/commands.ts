/** All DDL commands. */

import { alterTableCommands } from './alter-table.ts'
import type { CommandTable } from './context.ts'
import { databaseCommands } from './databases.ts'
import { defaultSettingCommands } from './default-settings.ts'
import { dropCommands } from './drop.ts'
import { extensionCommands } from './extensions.ts'
import { functionCommands } from './functions.ts'
import { grantCommands } from './grants.ts'
import { indexCommands } from './indexes.ts'
import { ownershipCommands } from './ownership.ts'
import { policyCommands } from './policies.ts'
import { renameCommands } from './rename.ts'
import { roleCommands } from './roles.ts'
import { ruleCommands } from './rules.ts'
import { schemaCommands } from './schemas.ts'
import { sequenceCommands } from './sequences.ts'
import { statisticsCommands } from './statistics.ts'
import { tableCommands } from './tables.ts'
import { triggerCommands } from './triggers.ts'
import { typeCommands } from './types.ts'
import { viewCommands } from './views.ts'

export const ddlCommands: CommandTable = {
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
  ...extensionCommands,
  ...functionCommands,
  ...triggerCommands,
  ...policyCommands,
  ...ruleCommands,
  ...statisticsCommands,
}

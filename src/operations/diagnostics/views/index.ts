/** Registers the views and functions of diagnostics. */
import { defineBackendViews } from './backend-views.ts'
import { defineMetricViews } from './metric-views.ts'
import { defineNodeViews } from './node-views.ts'
import { defineProgressViews } from './progress-views.ts'
import { defineSessionViews } from './session-views.ts'
import { defineStatementViews } from './statement-views.ts'
import { defineUsageViews } from './usage-views.ts'

export function registerDiagnostics(): void {
  defineMetricViews()
  defineNodeViews()
  defineProgressViews()
  defineSessionViews()
  defineBackendViews()
  defineUsageViews()
  defineStatementViews()
}

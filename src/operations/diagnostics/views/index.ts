/** Registers the views and functions of diagnostics. */
import { defineMetricViews } from './metric-views.ts'
import { defineNodeViews } from './node-views.ts'
import { defineSessionViews } from './session-views.ts'
import { defineStatementViews } from './statement-views.ts'

export function registerDiagnostics(): void {
  defineMetricViews()
  defineNodeViews()
  defineSessionViews()
  defineStatementViews()
}

/** Registers the views and functions of diagnostics. */
import { defineMetricViews } from './metric-views.ts'
import { defineNodeViews } from './node-views.ts'
import { defineSessionViews } from './session-views.ts'
import { defineStatementViews } from './statement-views.ts'

let registered = false

export function registerDiagnostics(): void {
  if (registered) return
  registered = true
  defineMetricViews()
  defineNodeViews()
  defineSessionViews()
  defineStatementViews()
}

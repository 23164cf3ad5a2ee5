/** Subscriptions: logical replication from a PostgreSQL publisher. */
import { registerCommands } from '../../../sql/commands/dispatch.ts'
import { subscriptionCommands } from './subscription-commands.ts'
import { defineSubscriptionViews } from './subscription-views.ts'

export { SubscriptionService } from './subscription-service.ts'

export function registerSubscriptions(): void {
  registerCommands(subscriptionCommands)
  defineSubscriptionViews()
}

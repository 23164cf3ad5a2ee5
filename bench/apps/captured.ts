/**
 * Generated SQL on the shop's tables. captured.json has the statements and parameters that Drizzle 0.45 (relational queries),
 * Prisma 7.10 (both relation load strategies) and a PostGraphile 4 server sent to PostgreSQL, with whitespace collapsed.
 */
import statements from './captured.json' with { type: 'json' }
import type { Case } from './cases.ts'
import { shop } from './shop.ts'

const setUp = shop.slice(0, shop.findIndex(({ name }) => name === 'checkpoint') + 1)

export const captured: Case[] = [
  ...setUp.map((step) => ({ ...step, untimed: true })),
  ...statements.map(({ name, text, values }): Case => ({ name, sql: () => [text, values] })),
]

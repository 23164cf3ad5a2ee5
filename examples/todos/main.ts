/** `npm run example:todos [-- TARGET]`, where the target is a directory or a postgres:// URL. */
import { open } from 'latticedb'
import { shoppingDay } from './todos.ts'

await using db = await open(process.argv[2] ?? ':memory:')
for await (const titles of shoppingDay(db)) console.log(titles.join(', ') || 'nothing to do')

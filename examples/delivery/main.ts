/** `npm run example:delivery [-- postgres://…]`: places two orders in an empty database, and prints their status. */
import { open } from 'latticedb'
import { placeOrder, recordTemperature, setUp, statusOfOrders } from './delivery.ts'

await using db = await open(process.argv[2] ?? ':memory:')
await setUp(db)
await placeOrder(db, { _id: 'A1', item: 'salmon', count: 4, longitude: 5.4, latitude: 60.3, celsius: 2 })
await placeOrder(db, { _id: 'A2', item: 'salmon', count: 1, longitude: 5.7, latitude: 58.9, celsius: 3 })
await recordTemperature(db, 'A1', 6.5)
console.table(await statusOfOrders(db))

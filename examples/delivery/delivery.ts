/**
 * A cold-chain delivery service in one database.
 *
 *   orders     documents      stock   key-value      roads   a graph over the depots
 *   readings   time series    depot   geospatial
 */
import type { Client, Queryable } from 'latticedb'

export interface Order {
  readonly _id: string
  readonly item: string
  readonly count: number
  readonly depot: string
  readonly km: number
}

export interface Request extends Pick<Order, '_id' | 'item' | 'count'> {
  readonly longitude: number
  readonly latitude: number
  readonly celsius: number
}

export interface Status {
  readonly order: string
  readonly depot: string
  readonly inStock: number
  readonly warmest: number
  readonly roads: number
  readonly directKm: number
}

const warehouse = 'Oslo'
const orderSchema = { required: ['item', 'count'], properties: { count: { type: 'integer', minimum: 1 } } }

const readingsOf = (db: Queryable) =>
  db.timeSeries('readings', { columns: { parcel: 'text', celsius: 'float8' }, retention: '30 days' })

export async function setUp(db: Client): Promise<void> {
  await db.script(`create extension if not exists postgis;
    create table depot (name text primary key, place geography not null);
    create index on depot using gist (place);
    create table road (a text references depot, b text references depot, km int not null, primary key (a, b));
    insert into depot values ('Oslo', 'POINT(10.75 59.91)'), ('Geilo', 'POINT(8.21 60.53)'),
      ('Bergen', 'POINT(5.32 60.39)'), ('Stavanger', 'POINT(5.73 58.97)')`)
  const roads = db.graph('roads')
  const [source, target] = ['a', 'b'].map((column) => ({ label: 'Depot', column }))
  await roads.define({ vertices: { Depot: { table: 'depot' } }, edges: { ROAD: { table: 'road', source, target } } })
  await roads.addEdge('ROAD', 'Oslo', 'Geilo', { km: 220 })
  await roads.addEdge('ROAD', 'Geilo', 'Bergen', { km: 245 })
  await roads.addEdge('ROAD', 'Oslo', 'Stavanger', { km: 550 })
  await roads.addEdge('ROAD', 'Stavanger', 'Bergen', { km: 210 })
  await db.collection('orders', { schema: orderSchema }).createIndex({ depot: 1 })
  await db.kv('stock').put('salmon', 10)
  await readingsOf(db).ready()
}

/** Uses all five models in one transaction: if any step fails, none has happened. */
export function placeOrder(db: Client, { longitude, latitude, celsius, ...wanted }: Request): Promise<Order> {
  return db.transaction(async (tx) => {
    const [{ depot }] = await tx.sql<{ depot: string }>`select name as depot from depot
      order by place <-> ST_MakePoint(${longitude}, ${latitude})::geography limit 1`
    const route = await tx.graph('roads').shortestPath(['Depot', warehouse], ['Depot', depot], { weight: 'km' })
    if (route === undefined) throw new Error(`no road leads to ${depot}`)
    const order = { ...wanted, depot, km: route.cost }
    await readingsOf(tx).insert([{ time: new Date(), parcel: order._id, celsius }])
    await tx.collection<Order>('orders').insertOne(order)
    if ((await tx.kv('stock').increment(order.item, -order.count)) < 0) throw new Error(`${order.item} is sold out`)
    return order
  })
}

export async function recordTemperature(db: Client, parcel: string, celsius: number): Promise<void> {
  await readingsOf(db).insert([{ time: new Date(), parcel, celsius }])
}

/** Uses all five models in one join. */
export function statusOfOrders(db: Client): Promise<Status[]> {
  return db.sql<Status>`
    select o.doc ->> '_id' as order, depot.name as depot, stock.value as "inStock", cold.warmest, route.roads,
      round(ST_Distance(depot.place, origin.place) / 1000) as "directKm"
    from orders o
    join stock on stock.key = o.doc ->> 'item'
    join depot on depot.name = o.doc ->> 'depot'
    join depot origin on origin.name = ${warehouse}
    join (select parcel, max(celsius) as warmest from readings where time > now() - interval '1 day' group by 1) cold
      on cold.parcel = o.doc ->> '_id'
    cross join graph_query('roads', $$
      MATCH p = shortestPath((:Depot {name: $origin})-[:ROAD*0..]->(:Depot {name: $depot})) RETURN length(p) AS roads
    $$, origin => origin.name, depot => depot.name) route
    order by 1`
}

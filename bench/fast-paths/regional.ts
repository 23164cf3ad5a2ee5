/** Times statements in a simulated cluster of two regions, in round trips between them. */
import { simCluster } from '../../src/testing/index.ts'

const roundTripMs = 80

export const regionalStatements: Readonly<Record<string, string>> = {
  'join in another region': 'select * from shop s join item i on i.shop = s.id where s.code = $1',
  'regional insert': 'insert into sale values ($1, $1)',
}

export async function tripsBetweenRegions(statement: string): Promise<number> {
  const localities = ['eu', 'us'].flatMap((region) => Array(3).fill(`region=${region}`))
  await using cluster = await simCluster({ nodes: 6, seed: 1, localities })
  await cluster.connect(1).script(`create table tax (id int primary key) with (read_lease_regions = 'eu,us');
    create table shop (id int primary key, code int unique, name text) with (regions = 'eu');
    create table item (id int primary key, shop int unique, name text) with (regions = 'eu');
    create table sale (id int primary key, tax int references tax) with (regions = 'us');
    insert into tax select generate_series(1, 1000);
    insert into shop select id, id from tax; insert into item table shop; analyze`)
  cluster.slow([1, 2, 3], [4, 5, 6], roundTripMs / 2)
  await cluster.advance('40s')
  const times: number[] = []
  for (let key = 1; key <= 5; key++) {
    const start = cluster.now
    await cluster.connect(5).query(statement, [key])
    times.push(cluster.now - start)
    await cluster.advance('200ms')
  }
  return times.sort((a, b) => a - b)[2] / roundTripMs
}

/** Point reads of a table that is several times the size of the cache. */
import { type Case, times } from './cases.ts'

/** @param hashes the width of a row, in texts of 32 bytes */
export function cacheMisses(megabytes: number, hashes: number): Case[] {
  const rows = Math.round((megabytes * 2 ** 20) / (32 * hashes))
  const key = (i: number): number => 1 + ((i * 7919 * 613) % rows)
  // Half of the text compresses.
  const body = times(hashes, (i) => `md5((${i % 2 === 0 ? `g * 100 + ${i}` : 'g % 9'})::text)`).join(' || ')
  return [
    {
      name: 'load',
      untimed: true,
      sql: `create table item (id int primary key, owner int, price numeric(10, 2), body text);
        insert into item select g, g / 20, g % 10000 / 100.0, ${body} from generate_series(1, ${rows}) g`,
    },
    { name: 'vacuum', untimed: true, sql: 'vacuum analyze' },
    { name: 'checkpoint', untimed: true, sql: 'checkpoint' },
    { name: 'row by key', sql: (i) => ['select * from item where id = $1', [key(i)]] },
    {
      name: '100 rows by key',
      sql: (i) => ['select * from item where id = any($1)', [times(100, (n) => key(100 * i + n))]],
    },
  ]
}

/** Statements on the shop's tables, each written to show the cliff that one fast path prevents. */
import type { Case } from '../apps/cases.ts'

const statements: Record<string, Case['sql']> = {
  'two weak indexes': 'select sum(id) from parcel where depot = 7 and route = 11',
  'page of UNION ALL': 'select id from purchase union all select id from customer order by id limit 10',
  'largest key': 'select max(id) from purchase',
  'constant through a join': `select count(*) from parcel p
    join (select product, sum(price) from line group by 1) l on l.product = p.depot where l.product = 8`,
  'join key inside OR': `select count(*) from category c, product p
    where (p.category = c.id and c.parent < 20 and price < 10) or (p.category = c.id and c.parent > 80 and price > 190)`,
  'one group of a subquery': 'select * from (select customer, count(*) from purchase group by 1) p where customer = 8',
  'underestimated join, first run': (i) => `select count(c.title) as n${i} from generate_series(1, (select 50000)) g
    join product c on c.id = g % 5000 where g % 1 = 0 and g + 0 = g`,
  'underestimated join': `with a as materialized (select id from product where id < 1500) select count(*) from a, a b
    where a.id = b.id and a.id + 0 = a.id and b.id + 0 = b.id and a.id % 1 = 0 and b.id % 1 = 0`,
  'subquery without an index':
    'select sum((select count(*) from product where price = c.id)) from category c where id < 100',
  'top ten of a join':
    'select p.id, m.price from parcel p join product m on m.category = p.route order by weight limit 10',
  'join on a short string': 'select count(*) from parcel a join parcel b using (label)',
  'head of a drained queue': 'select id from task order by id limit 1',
  'GIN build': 'begin; create index on parcel using gin ((array[depot, route])); rollback',
  'cascading DELETE': 'begin; delete from bin; rollback',
  'UPDATE of all rows': 'update piece set weight = weight + 1',
}

export const directed: Case[] = [
  {
    name: 'create directed tables',
    untimed: true,
    sql: `create table parcel (id int primary key, depot int, route int, weight int, label text);
      insert into parcel select n, n % 97, n % 101, hashint4(n) % 100000, md5(n::text) from generate_series(1, 100000) n;
      create index on parcel (depot); create index on parcel (route); analyze parcel;
      create table bin (id int primary key); insert into bin select generate_series(0, 9999);
      create table piece (id int primary key, bin int references bin on delete cascade, weight int);
      insert into piece select n, n * 7919 % 10000, 0 from generate_series(1, 250000) n; create index on piece (bin);
      create table task (id int primary key); insert into task select generate_series(1, 50000)`,
  },
  { name: 'drain the queue', untimed: true, sql: 'delete from task where id < 50000' },
  { name: 'flush', untimed: true, sql: 'checkpoint' },
  ...Object.entries(statements).map(([name, sql]) => ({ name: `${name} (directed)`, sql })),
]

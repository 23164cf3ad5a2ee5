/** One query and one commit for each way in which a commit reaches a live result. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

const titles = "select string_agg(title, '' order by id) from (select id, title from task where id > 98 offset 0) t"
const cases = {
  'a new row in a range that it has read': [titles, "insert into task values (101, 1, 'b')", 'aab'],
  'a column that it only returns': [titles, "update task set title = 'b' where id = 100", 'ab'],
  'a row that leaves its filter': ['select id from task where team = 7', 'update task set team = 8 where id = 7', ''],
  'a change to both sides of its join': [
    'select name, title from task join team on team.id = task.team',
    "update team set name = 'blue'; update task set title = 'b' where id = 1",
    'blue,b',
  ],
  'the loss of all rows near its limit': [
    'select id from task order by id limit 1',
    'delete from task where id < 100',
    '100',
  ],
}

for (const [name, [query, change, expected]] of Object.entries(cases))
  test(`a live query shows ${name}`, async () => {
    await using cluster = await simCluster({ nodes: 1 })
    await cluster.connect(1).script(`
      create table team (id int primary key, name text); insert into team values (1, 'red');
      create table task (id int primary key, team int, title text); create index on task (team);
      insert into task select i, i, 'a' from generate_series(1, 100) i`)
    await using live = cluster.connect(1).live(query)
    let shown = await live.next()
    await cluster.advance('2s')
    live.next().then((result) => (shown = result))
    await cluster.connect(1).script(change)
    await cluster.advance('2s')
    assert.equal(shown.value.rows.flatMap(Object.values).join(), expected)
  })

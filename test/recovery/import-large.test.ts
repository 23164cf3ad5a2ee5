/** The memory of an import does not grow with its tables. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startNode } from '../cluster/node-process.ts'
import { releaseTest } from '../scale.ts'
import { until } from '../wait.ts'
import { importOutput, onPath } from './import-pairs.ts'
import { needsPostgres, rowsAt, startSource } from './postgres-source.ts'

const rows = 5_000_000

releaseTest(
  '5 million rows with five indexes import in 512 MiB, and resume after kill -9',
  needsPostgres,
  async (t) => {
    using source = await startSource()
    using _path = onPath(source.bin)
    await rowsAt(
      source.url(),
      `create table person as select i as id, 'u' || i as email, i % 1000 as a, hashint4(i) as b, -i as c from generate_series(1, ${rows}) i;
    alter table person add primary key (id), add unique (email);
    create index on person (a); create index on person (b); create index on person (c); create index on person (a, c)`,
    )
    const directory = mkdtempSync(join(tmpdir(), 'lattice-import-'))
    const args = ['--memory', '512MiB']
    let node = await startNode(directory, { args })
    t.after(async () => {
      await node.end('SIGKILL')
      rmSync(directory, { recursive: true })
    })
    const { url, pgPort } = node
    const ours = async (text: string) => (await rowsAt(url, text))[0]?.[0]
    const started = importOutput(source.url(), { url })
    const stages = [
      `select max(id) > ${rows / 2} from person`,
      "select count(*) > 2 from pg_index where indrelid = 'person'::regclass and indisvalid",
    ]
    for (const [i, stage] of stages.entries()) {
      await until(stage, 1_200_000, () => ours(stage))
      // A copy that started over would replace this value.
      if (i === 0) await ours('update person set a = -1 where id = 1')
      assert.equal(await ours('select state from lattice_subscriptions'), 'copying')
      await node.end('SIGKILL')
      await rowsAt(source.url(), 'update person set id = -id, a = a + 1 where id % 5000 = 0')
      node = await startNode(directory, { args, pgPort })
    }
    assert.match(await started, /status 0$/)
    assert.equal(await ours('update person set a = 1 where a = -1 returning id'), 1)
    const report = await importOutput(source.url(), { url, verify: true, cutOver: true })
    assert.match(report, new RegExp(`${rows} rows are equal[\\s\\S]*The import is complete`))
    for (const condition of [
      "email = 'u5000'",
      'a = 2',
      'b between 0 and 1000000',
      'c > -6000',
      'a = 2 and c < -4000000',
    ]) {
      const query = `set enable_seqscan = off; select count(*), sum(id) from person where ${condition}`
      assert.deepEqual(await rowsAt(url, query), await rowsAt(source.url(), query))
    }
  },
)

/** Writes stamped rows, an open transaction's id, a cast and an operator: `node test/formats/row-stamps-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { OpenIds } from '../../src/transaction/open-ids.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-stamps-'))
const db = await open(directory)
// The first record stays, as after a crash.
OpenIds.prototype.release = async () => {}
await db.query('select txid_current()')
await db.script(`create type mood as enum ('glad'); create cast (text as mood) with inout as assignment;
  create operator <+> (leftarg = int, rightarg = int, function = int4pl);
  create table note (body text, m mood, tx xid8 default pg_current_xact_id());
  create view sizes as select length(body) <+> 1 as n, xmin = tx::xid as stamped, tx from note;
  insert into note values ('a'), (repeat('b', 50000))`)
await db.close()
saveFixture(process.argv[2], 'row-stamps', readDirectory(directory))
rmSync(directory, { recursive: true })

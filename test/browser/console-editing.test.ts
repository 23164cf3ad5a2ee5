/** The console of an embedded database in Chromium: importing a file, editing a row and listing roles. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { type Client, open } from '../../src/client/index.ts'
import { launch, withoutChromium } from './chromium.ts'
import { ConsoleTab } from './console-driver.ts'

describe('the console of an embedded database', { skip: withoutChromium }, () => {
  let browser: Browser
  let db: Client
  let tab: ConsoleTab

  before(async () => {
    ;[db, browser] = await Promise.all([open(':memory:'), launch()])
    tab = await ConsoleTab.open(browser, (await db.listen()).consoleUrl)
    await tab.button('Log in').click()
  })
  after(async () => {
    await browser?.close()
    await db?.close()
  })

  test('every page loads', async () => {
    for (const title of await tab.titles()) {
      await tab.visit(title)
      assert.deepEqual(await tab.page.getByRole('alert').allTextContents(), [], title)
    }
  })

  test('a file is previewed, then imported whole or not at all', async () => {
    const choose = (text: string) =>
      tab.page
        .getByLabel('File', { exact: true })
        .setInputFiles({ name: 'Price List.csv', mimeType: 'text/csv', buffer: Buffer.from(text) })
    await tab.visit('Import')
    await choose('Id;Item;Since\n1;Käse;01/02/2026\n2;tea;03/04/2026\n')
    await tab.button('Preview').click()
    await tab.page
      .getByRole('alert')
      .getByText(/line 2/)
      .waitFor()
    await tab.page.getByLabel('Dates').selectOption('dmy')
    await tab.button('Preview').click()
    await tab.page.getByText(/Found 2 rows of CSV for the new table/).waitFor()
    assert.deepEqual(await db.sql`select to_regclass('price_list') as found`, [{ found: null }])
    await tab.button('Import').click()
    await tab.page.getByText(/Imported 2 rows/).waitFor()
    await tab.audit('import')
    await db.query('alter table price_list add primary key (id)')
    await choose('Id,Item\n3,salt\n1,again\n')
    await tab.button('Preview').click()
    await tab.button('Import').click()
    await tab.page
      .getByRole('alert')
      .getByText(/duplicate key/)
      .waitFor()
    assert.deepEqual(await db.sql`select item, since from price_list order by id`, [
      { item: 'Käse', since: '2026-02-01' },
      { item: 'tea', since: '2026-04-03' },
    ])
  })

  test("a row is edited, with its triggers, and never over another session's change", async () => {
    await db.script(`create table edits (item text); create function note() returns trigger language plpgsql
      as 'begin insert into edits values (new.item); return new; end';
      create trigger note after update on price_list for each row execute function note()`)
    await tab.visit('Schema')
    await tab.page.getByRole('link', { name: 'price_list' }).click()
    const form = tab.panel('Edit row')
    await tab.button('Edit row 2').click()
    await form.getByLabel('item', { exact: true }).fill("it's green")
    await form.getByLabel('since is NULL').check()
    await tab.audit('edit row')
    await tab.button('Save').click()
    await tab.panel('Rows').getByRole('cell', { name: "it's green" }).waitFor()
    assert.deepEqual(await db.sql`select since, edits.item from price_list, edits where id = 2`, [
      { since: null, item: "it's green" },
    ])

    await tab.button('Edit row 1').click()
    await form.getByLabel('item', { exact: true }).fill('mine')
    await db.query("update price_list set item = 'theirs' where id = 1")
    await tab.button('Save').click()
    await form.getByText(/Nothing was saved/).waitFor()
    assert.deepEqual(await db.sql`select item from price_list where id = 1`, [{ item: 'theirs' }])
  })

  test('a row is added with defaults, NULLs and empty strings, and an error keeps the form', async () => {
    await db.query(`create table stock (id int generated always as identity, "it""em" text not null,
      amount int default 5, note text default 'none', tag text default 'new')`)
    await tab.visit('Roles')
    await tab.visit('Schema')
    await tab.page.getByRole('link', { name: 'stock' }).click()
    const form = tab.panel('New row')
    await tab.button('Add row').click()
    await tab.audit('add row')
    await tab.button('Save').click()
    await form.getByText(/violates not-null constraint/).waitFor()
    await form.getByRole('textbox').first().fill("'); drop table stock; --")
    await form.getByLabel('note is NULL').check()
    await form.getByLabel('tag is DEFAULT').uncheck()
    await tab.button('Save').click()
    await tab.panel('Rows').getByRole('cell', { name: 'drop table' }).waitFor()
    assert.deepEqual(await db.sql`table stock`, [
      { id: 2, 'it"em': "'); drop table stock; --", amount: 5, note: null, tag: '' },
    ])
  })

  test('roles are listed with their attributes and memberships', async () => {
    await db.script('create role staff; create role ann login createdb connection limit 3 in role staff')
    await tab.visit('Roles')
    await tab.page.getByRole('row', { name: 'ann yes create database staff 3' }).waitFor()
    await tab.audit('roles')
  })
})

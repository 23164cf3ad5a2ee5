/** The contract of `ObjectStore`, as tests that each implementation runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listObjects, type ObjectStore } from './object-store.ts'

/** Runs the body with an empty store. */
export type WithStore = (body: (store: ObjectStore) => Promise<void>) => Promise<void>

const bytes = (text: string) => new TextEncoder().encode(text)
const text = (found: Uint8Array | undefined) => found && new TextDecoder().decode(found)

export function objectStoreConformance(title: string, withStore: WithStore, skip: string | false = false): void {
  const check = (name: string, body: (store: ObjectStore) => Promise<void>) =>
    test(`${title}: ${name}`, { skip }, () => withStore(body))

  check('stores, replaces and deletes objects', async (store) => {
    assert.equal(await store.get('a'), undefined)
    await store.put('a', bytes('first version'))
    await store.put('a', bytes('[second]').subarray(1, 7))
    assert.equal(text(await store.get('a')), 'second')
    await store.put('empty', bytes(''))
    assert.equal(text(await store.get('empty')), '')
    await store.delete('a')
    await store.delete('a')
    assert.equal(await store.get('a'), undefined)
  })

  check('reads ranges', async (store) => {
    await store.put('a', bytes('0123456789'))
    const range = async (offset: number, length: number) => text(await store.getRange('a', offset, length))
    assert.deepEqual(
      [await range(2, 3), await range(8, 5), await range(10, 5), await range(3, 0)],
      ['234', '89', '', ''],
    )
    assert.equal(await store.getRange('missing', 0, 1), undefined)
  })

  check('lets one of several conditional writers win', async (store) => {
    const won = await Promise.all(['0', '1', '2', '3'].map((value) => store.putIfAbsent('a', bytes(value))))
    assert.equal(won.filter(Boolean).length, 1)
    const winner = String(won.indexOf(true))
    assert.equal(text(await store.get('a')), winner)
    assert.equal(await store.putIfAbsent('a', bytes(winner)), true)
  })

  check('lists in pages', async (store) => {
    assert.deepEqual(await store.list(''), { names: [], next: undefined })
    for (const name of ['b-3', 'a', 'b-1', 'c', 'b-2']) await store.put(name, bytes(name))
    const first = await store.list('b-', undefined, 2)
    assert.deepEqual(first.names, ['b-1', 'b-2'])
    assert.deepEqual(await store.list('b-', first.next, 2), { names: ['b-3'], next: undefined })
    const names: string[] = []
    for await (const name of listObjects(store, '', 'a')) names.push(name)
    assert.deepEqual(names, ['b-1', 'b-2', 'b-3', 'c'])
  })

  check('rejects names that are paths', async (store) => {
    for (const name of ['', '../a', 'a/b', '.a'])
      await assert.rejects(async () => store.put(name, bytes('')), { code: 'invalid_name' })
  })
}

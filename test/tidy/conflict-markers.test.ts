import assert from 'node:assert/strict'
import { test } from 'node:test'
import { repository } from './links.ts'

const marker = /^(<{7}|>{7}|\|{7}) /m
const textFile = /\.(md|tsx?|[cm]?js|json|sql|txt|ya?ml|toml|css|html|py|go|rs|java|sh)$|^(\.ci|bin)\/./

test('no file has a merge conflict marker', () => {
  const tree = repository()
  const found = [...tree.paths].filter((path) => textFile.test(path) && marker.test(tree.read(path)))
  assert.deepEqual(found, [])
})

test('a planted marker is found, and an underlined heading is not', () => {
  assert.match('a\n<<<<<<< HEAD\nb\n', marker)
  assert.doesNotMatch('Heading\n=======\n', marker)
})

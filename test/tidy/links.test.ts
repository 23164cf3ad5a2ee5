import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkLinks, checkPaths, repository, type Tree } from './links.ts'
import { show } from './rules.ts'

const tree = repository()
const filesLike = (pattern: RegExp) => [...tree.paths].filter((path) => pattern.test(path))

function planted(files: Record<string, string>): Tree {
  return { paths: new Set(Object.keys(files)), read: (path) => files[path] }
}

test('relative links and anchors resolve', () => {
  const pages = filesLike(/\.md$/)
  assert.ok(pages.includes('docs/reference/README.md'))
  const violations = pages.flatMap((page) => checkLinks(page, tree))
  assert.equal(violations.length, 0, `\n${show(violations)}`)
})

test('links resolve within the published package', () => {
  const { files } = JSON.parse(tree.read('package.json')) as { files: string[] }
  const paths = [...tree.paths].filter((path) => files.some((entry) => `${path}/`.startsWith(`${entry}/`)))
  const published = { ...tree, paths: new Set(paths) }
  assert.ok(published.paths.has('README.md'))
  const violations = paths.filter((path) => path.endsWith('.md')).flatMap((page) => checkLinks(page, published))
  assert.equal(violations.length, 0, `\n${show(violations)}`)
})

test('files named in docs and comments exist', () => {
  const violations = filesLike(/\.(md|tsx?)$/).flatMap((file) => checkPaths(file, tree))
  assert.equal(violations.length, 0, `\n${show(violations)}`)
})

test('a planted broken link and a planted broken anchor are found', () => {
  const docs = planted({
    'README.md': '# Top\n## The `open()` call\n```sh\n# Comment\n```\n',
    'docs/a.md': [
      '# Here\n[ok](../README.md#the-open-call) [ok](#here) [ok](https://example.com/gone) `[code](gone.md)`',
      '[file](gone.md)',
      '[anchor](../README.md#comment)',
    ].join('\n'),
  })
  assert.deepEqual(checkLinks('docs/a.md', docs), [
    { file: 'docs/a.md', line: 3, what: 'gone.md does not exist' },
    { file: 'docs/a.md', line: 4, what: 'README.md has no heading #comment' },
  ])
})

test('planted references to missing files are found', () => {
  const comment = (text: string) => `${'/'.repeat(2)} ${text}\n`
  const files = planted({
    'src/raft/raft.ts': `${comment('raft/raft.ts, docs/a.md, *.test.ts')}const name = 'string.ts'\n${comment('old/raft.ts')}`,
    'docs/a.md': '`src/raft/raft.ts`, `gone.ts` and `src/gone`\n```\nyours.ts\n```\n',
  })
  const found = (file: string) => checkPaths(file, files).map(({ what }) => what)
  assert.deepEqual(found('src/raft/raft.ts'), ['old/raft.ts does not exist'])
  assert.deepEqual(found('docs/a.md'), ['gone.ts does not exist', 'src/gone does not exist'])
})

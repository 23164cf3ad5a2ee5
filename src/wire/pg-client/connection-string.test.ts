import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { isConnectionString, parseConnectionString } from './connection-string.ts'

const local = (port = 7432) => ({ host: '127.0.0.1', port })

test('connection strings', () => {
  const read = (text: string) => {
    const { hosts, user, password, database, sslMode, parameters } = parseConnectionString(text)
    return { hosts, user, password, database, sslMode, parameters: Object.fromEntries(parameters) }
  }
  const plain = {
    hosts: [local()],
    user: 'lattice',
    password: undefined,
    database: 'lattice',
    sslMode: 'prefer',
    parameters: {},
  } // prettier-ignore
  assert.deepEqual(read('postgres://'), plain)
  assert.deepEqual(read('postgres://h'), { ...plain, hosts: [{ host: 'h', port: 7432 }] })
  assert.deepEqual(read('postgresql://ada@/shop'), { ...plain, user: 'ada', database: 'shop' })
  assert.deepEqual(
    read('postgres://ada:p%40ss:w@[::1]:5/a%2Fb?sslmode=require&application_name=x%20y&options=-c%20a%3Db'),
    {
      hosts: [{ host: '::1', port: 5 }],
      user: 'ada',
      password: 'p@ss:w',
      database: 'a/b',
      sslMode: 'require',
      parameters: { application_name: 'x y', options: '-c a=b' },
    },
  )
  assert.deepEqual(read('lattice://a:1,b:2,c').hosts, [
    { host: 'a', port: 1 },
    { host: 'b', port: 2 },
    { host: 'c', port: 7432 },
  ]) // prettier-ignore
  const socket = [{ host: '/tmp', port: 7432 }]
  for (const text of ['postgres://%2Ftmp:7432/db', 'postgres://%2ftmp/db', 'postgres:///db?host=/tmp'])
    assert.deepEqual([read(text).hosts, read(text).database], [socket, 'db'])
  assert.deepEqual(read('postgres://h,%2Fvar%2Frun:5/db').hosts, [
    { host: 'h', port: 7432 },
    { host: '/var/run', port: 5 },
  ])
  assert.equal(read('postgres://u@h').database, 'u')
})

test('bad ones are named', () => {
  for (const [text, message] of [
    ['postgres://h:99999', /invalid port number: "99999"/],
    ['postgres://h:x', /invalid host/],
    ['postgres://h?sslmode=maybe', /invalid sslmode value: "maybe"/],
    ['postgres://%zz@h', /invalid percent-encoding/],
    ['nonsense', /not a connection string/],
  ] as const) {
    assert.throws(() => parseConnectionString(text), { code: 'invalid_parameter_value', message })
  }
  assert.deepEqual(['postgres://x', 'postgresql://x', './data', ':memory:', '/a//b'].map(isConnectionString), [
    true,
    true,
    false,
    false,
    false,
  ]) // prettier-ignore
})

test('parameters override the other parts, and "+" is literal', () => {
  const { hosts, user, password, database } = parseConnectionString(
    'postgres://u:p@h:1/d?port=2&user=v&password=a+b&dbname=e',
  )
  assert.deepEqual([hosts, user, password, database], [[{ host: 'h', port: 2 }], 'v', 'a+b', 'e'])
  const places = (text: string) => parseConnectionString(text).hosts.map(({ host, port }) => `${host} ${port}`)
  assert.deepEqual(places('postgres://h?port=5'), ['h 5'])
  assert.deepEqual(places('postgres://h:5?host=a,b'), ['a 5', 'b 5'])
  assert.deepEqual(places('postgres://?host=a,::1&port=1,2'), ['a 1', '::1 2'])
  assert.throws(() => places('postgres://?host=a,b,c&port=1,2'), /could not match 2 port numbers to 3 hosts/)
  for (const text of ['postgres://h?user=a@b', 'postgres://h:5?user=a@b', 'postgres://h/d?user=a@b']) {
    assert.equal(parseConnectionString(text).user, 'a@b')
  }
})

test('a password may hold "#" and "?", and never appears in an error', () => {
  for (const password of ['se#cret', 'se?cret', 'se?cret=1', '#']) {
    assert.equal(parseConnectionString(`postgres://u:${password}@h/d`).password, password)
  }
  for (const text of [
    'postgres://u:hunter/secret@h/d',
    'postgres://u:99999/secret@h/d',
    'postgres://u:hunter@secret@h/d',
    'postgres://u:hunter%secret@h/d',
    'postgres://u:hunter',
    'postgres://h?password=hunter&secret',
    'postgres://h?password=hunter%00',
    'postgres:/u:hunter@h',
    'host=h password=hunter',
  ]) {
    assert.throws(
      () => parseConnectionString(text),
      (error) => !/hunter|secret|99999/.test(inspect(error)) && inspect(error).includes('invalid_parameter_value'),
      text,
    )
  }
})

test('PGPASSWORD is the fallback', (t) => {
  const { env } = process
  process.env = { ...env, PGPASSWORD: 'fallback' }
  t.after(() => (process.env = env))
  assert.equal(parseConnectionString('postgres://u@h').password, 'fallback')
  assert.equal(parseConnectionString('postgres://u:given@h').password, 'given')
})

test("libpq's parameters are interpreted or rejected by name, and never sent to the server", () => {
  const read = (query: string) => parseConnectionString(`postgres://h?${query}`)
  const { keepAliveMs, parameters } = read(
    'keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&tcp_user_timeout=9&gssencmode=disable' +
      '&channel_binding=require&target_session_attrs=any&fallback_application_name=x',
  )
  assert.deepEqual([keepAliveMs, [...parameters]], [30_000, [['application_name', 'x']]])
  assert.equal(read('keepalives=0&keepalives_idle=30').keepAliveMs, undefined)
  assert.deepEqual(
    ['0', '-1', '3'].map((seconds) => read(`connect_timeout=${seconds}`).connectTimeoutMs),
    [0, 0, 3000],
  )
  assert.equal(read('ssl=true').sslMode, 'require')
  assert.equal(read('sslrootcert=system').sslMode, 'verify-full')
  assert.throws(() => read('connect_timeout=soon'), /invalid connect_timeout value: "soon"/)
  assert.throws(() => read('sslcrl=list.pem'), { code: 'feature_not_supported', message: /"sslcrl"/ })
})

import { connect } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NodeHealth } from '../admin/node-health.js'
import { RequestError } from '../keyspace/request-error.js'
import { Router } from '../routing/router.js'
import { clientOf, redis, succeeded } from '../testing/api-client.js'
import { type BucketKind, bucketKinds, multiMasterKind, strongKind } from '../testing/bucket-kinds.js'
import { sharedClusters } from '../testing/test-cluster.js'
import { deploymentsOfBothKinds, multiMasterNode, rawExchange, testNode } from '../testing/test-node.js'

const octets = { 'content-type': 'application/octet-stream' }

async function api(config = {}) {
  const { node } = await testNode(config)
  return clientOf(node)
}

const multiMasterApi = async (config = {}) => clientOf((await multiMasterNode(config)).node)

const clusterOf = sharedClusters()

/** Deletes the records of earlier tests, and returns a client of a node that leads no partition. */
async function clusterApi(kind: BucketKind) {
  const node = clusterOf(kind).nodes[2]!
  expect(await redis(node.resp.port, 'FLUSHALL')).toBe('+OK\r\n')
  return clientOf(node)
}

/** What responses about a record also have in a multi-master bucket. */
const contextIn = (kind: BucketKind, more: object = {}): object =>
  kind.differs('contexts') ? { context: expect.any(String), ...more } : {}

/** The query of a batch write in a test that does not depend on atomicity. */
const batchQuery = (kind: BucketKind): string => (kind.differs('transactions') ? '?atomic=false' : '')

const singleNodes = [
  { where: 'at a node alone', kind: strongKind, api, isStandalone: true },
  { where: 'at a multi-master node', kind: multiMasterKind, api: multiMasterApi, isStandalone: false },
]
const deployments = [
  singleNodes[0]!,
  { where: 'at a node that leads nothing', kind: strongKind, api: () => clusterApi(strongKind), isStandalone: false },
  {
    where: 'in a multi-master cluster',
    kind: multiMasterKind,
    api: () => clusterApi(multiMasterKind),
    isStandalone: false,
  },
]

describe.each(deployments)('one record $where', ({ kind, api, isStandalone }) => {
  test('is written, read, replaced and deleted', async () => {
    const { put, get, ask } = await api()
    const first = await put('greeting', '{"value": "hello"}')
    const context = contextIn(kind, { timestamp: expect.any(Number) })
    expect([first.status, first.body]).toEqual([200, { success: true, version: expect.any(Number), ...context }])
    const found = await get('greeting')
    expect(found.status).toBe(200)
    expect(found.body).toEqual({
      key: 'greeting',
      value: 'hello',
      version: first.body.version,
      timestamp: expect.any(Number),
      ...contextIn(kind),
    })
    expect(found.headers.get('etag')).toBe(`"${first.body.version}"`)
    const second = await put('greeting', '{"value": [1, {"a": null}]}')
    if (kind.differs('versions')) expect(second.body.version).not.toBe(first.body.version)
    else expect(second.body.version).toBeGreaterThan(first.body.version)
    expect((await get('greeting')).body.value).toEqual([1, { a: null }])
    const deleted = await ask('DELETE', '/api/v1/kv/greeting')
    expect([deleted.status, deleted.body]).toEqual([
      200,
      { success: true, ...contextIn(kind, { version: 0, timestamp: expect.any(Number) }) },
    ])
    const missing = await get('greeting')
    expect([missing.status, missing.body.error.code]).toEqual([404, 'CASKADE_NOT_FOUND'])
    expect((await ask('DELETE', '/api/v1/kv/greeting')).status).toBe(200)
  })

  if (isStandalone)
    test('has the version that it was given in the store', async () => {
      const { node, get, put } = await api()
      const version = Number.MAX_SAFE_INTEGER - 1
      node.store.putSync(Buffer.from('a'), Buffer.from('1'), { version })
      const found = await get('a')
      expect([found.body.version, found.headers.get('etag')]).toEqual([version, `"${version}"`])
      expect((await get('a', { 'if-none-match': `"${version}"` })).status).toBe(304)
      expect((await put('a', '{"value": 2}', { 'if-match': `"${version + 1}"` })).status).toBe(412)
      expect((await put('a', '{"value": 2}', { 'if-match': `"${version}"` })).status).toBe(200)
    })

  test('a JSON value comes back byte for byte, also where parsing would change it', async () => {
    const { put, get } = await api()
    for (const text of [
      '9007199254740993',
      '1e400',
      '-0',
      '1.10',
      '{"a":1,"a":2}',
      '{"__proto__":{"x":1},"constructor":{"prototype":{}},"hasOwnProperty":1}',
      '{"lone":"\\ud800","esc":"\\u0041\\/"}',
      '{ "spaced" :\t[ 1 ,\n 2 ] }',
      'null',
      'false',
      `${'['.repeat(64)}${']'.repeat(64)}`,
    ]) {
      expect((await put('k', `{"value": ${text}}`)).status, text).toBe(200)
      expect((await get('k')).text).toContain(`"value":${text},`)
      const raw = await get('k', { accept: 'application/octet-stream' })
      expect(raw.text).toBe(text)
    }
    expect(({} as { x?: number }).x).toBeUndefined()
  })

  test('a key in a path can be any bytes, and reaches no other route', async () => {
    const { url, node, put, get, ask } = await api()
    const keys = [
      'a/b',
      'debian/0ad',
      '__proto__',
      'constructor',
      'toString',
      'ключ',
      '\u202e',
      'a b',
      '%',
      'a?b#c',
      '1/0',
      "' OR 1=1",
      '\r\nX: y',
      '\0',
      '~YQ',
      'batch',
      '..a',
      '<script>',
    ]
    for (const [index, key] of keys.entries()) {
      const path = encodeURIComponent(key)
      expect((await put(path, `{"value": ${index}}`)).status, key).toBe(200)
      expect((await get(path)).body, key).toMatchObject({ key, value: index })
    }
    await put('%ff%00', '{"value": "binary key"}')
    expect((await get('%ff%00')).body).toMatchObject({ key: { base64: '/wA=' }, value: 'binary key' })
    expect(await redis(node.resp.port, 'GET', Buffer.from([0xff, 0]))).toBe('$10\r\nbinary key\r\n')
    expect((await get('debian/0ad')).body.key).toBe('debian/0ad')
    expect((await ask('GET', '/api/v1/kv/')).body.error.code).toBe('CASKADE_INVALID_KEY')
    const raw = (path: string) =>
      new Promise<string>((resolve) => {
        const socket = connect(Number(new URL(url).port), '127.0.0.1')
        let text = ''
        socket.on('data', (chunk) => {
          text += chunk
        })
        socket.on('close', () => resolve(text))
        socket.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`)
      })
    expect(await raw('/api/v1/kv/../../../etc/passwd')).toContain('CASKADE_NOT_FOUND')
    expect(await raw('/api/v1/kv/%zz')).toMatch(/^HTTP\/1.1 400 [\s\S]*CASKADE_BAD_REQUEST/)
    expect(await raw('//api/v1/kv/a')).toMatch(/^HTTP\/1.1 404 [\s\S]*CASKADE_NO_ROUTE/)
    expect(await raw('/API/v1/kv/a')).toContain('CASKADE_NO_ROUTE')
    expect(await raw('/api/v1/%6bv/a')).toContain('HTTP/1.1 404')
    expect(await raw('http://localhost/api/v1/kv/a')).toContain('CASKADE_NOT_FOUND')
  })

  test('bytes are written and read raw or as base64', async () => {
    const { ask, put, get, url } = await api()
    const bytes = Uint8Array.from({ length: 256 }, (_, i) => i)
    const stored = await ask('PUT', '/api/v1/kv/raw', bytes, octets)
    expect(stored.status).toBe(200)
    expect((await get('raw')).body).toMatchObject({ encoding: 'base64', value: Buffer.from(bytes).toString('base64') })
    await put('coded', JSON.stringify({ value: Buffer.from(bytes).toString('base64'), encoding: 'base64' }))
    const response = await fetch(`${url}/api/v1/kv/coded`, { headers: { accept: 'application/octet-stream' } })
    expect(new Uint8Array(await response.arrayBuffer())).toEqual(bytes)
    const empty = await ask('PUT', '/api/v1/kv/empty', new Uint8Array(0), octets)
    expect(empty.status).toBe(200)
    expect((await get('empty')).body).toMatchObject({ value: '', encoding: 'base64' })
  })

  test('the Redis port has the same records', async () => {
    const { node, put, get, ask } = await api()
    const { port } = node.resp
    await put('package', '{"value": {"Package": "0ad", "n": 1.0}}')
    expect(await redis(port, 'GET', 'package')).toBe(
      '$27\r\n{"Package": "0ad", "n": 1.0}\r\n'.replace('$27', `$${'{"Package": "0ad", "n": 1.0}'.length}`),
    )
    await put('text', '{"value": "hé"}')
    expect(await redis(port, 'GET', 'text')).toBe(`$3\r\n${Buffer.from('hé').toString('latin1')}\r\n`)
    expect(await redis(port, 'SET', 'fromRedis', 'hello')).toBe('+OK\r\n')
    expect((await get('fromRedis')).body.value).toBe('hello')
    await redis(port, 'SET', 'bytes', Buffer.from([0xff, 0xfe]))
    expect((await get('bytes')).body).toMatchObject({ value: '//4=', encoding: 'base64' })
    // A value that a Redis client changed is no longer JSON.
    await redis(port, 'APPEND', 'package', 'x')
    expect((await get('package')).body.value).toBe('{"Package": "0ad", "n": 1.0}x')
    await put('temporary', '{"value": 1, "ttlSeconds": 100}')
    const ttl = Number((await redis(port, 'PTTL', 'temporary')).slice(1))
    expect(ttl).toBeGreaterThan(90_000)
    expect(ttl).toBeLessThanOrEqual(100_000)
    await redis(port, 'DEL', 'text')
    expect((await ask('GET', '/api/v1/kv/text')).status).toBe(404)
  })
})

describe.each(singleNodes)('a record $where', ({ api }) => {
  test('expires after ttlSeconds, in body or query, or at expiresAt', async () => {
    let now = 1_700_000_000_000
    const { put, get, ask } = await api({ clock: () => now })
    await put('a', '{"value": 1, "ttlSeconds": 1.5}')
    await ask('PUT', '/api/v1/kv/b?ttlSeconds=2', 'x', octets)
    await put('c', `{"value": 1, "expiresAt": ${now + 3000}}`)
    expect((await get('a')).body).toMatchObject({ expiresAt: now + 1500, timestamp: now })
    const raw = await get('b', { accept: 'application/octet-stream' })
    expect(raw.headers.get('caskade-timestamp')).toBe(String(now))
    expect(raw.headers.get('caskade-expires-at')).toBe(String(now + 2000))
    now += 1499
    expect((await get('a')).status).toBe(200)
    now += 1
    expect((await get('a')).status).toBe(404)
    now += 500
    expect([(await get('b')).status, (await get('c')).status]).toEqual([404, 200])
    for (const [path, body] of [
      ['/api/v1/kv/d?ttlSeconds=0', '{"value":1}'],
      ['/api/v1/kv/d?ttlSeconds=x', '{"value":1}'],
      ['/api/v1/kv/d?ttlSeconds=5', '{"value":1,"ttlSeconds":5}'],
      ['/api/v1/kv/d?ttl=5', '{"value":1}'],
    ] as const)
      expect((await ask('PUT', path, body)).status, path + body).toBe(400)
  })
})

describe.each(deployments)('conditions $where', ({ api }) => {
  test('are taken from the body and from headers, and a 412 has the present version', async () => {
    const { put, get, ask } = await api()
    const { version } = (await put('k', '{"value": 1, "condition": "ifNotExists"}')).body
    const taken = await put('k', '{"value": 2, "condition": "ifNotExists"}')
    expect(taken.status).toBe(412)
    expect(taken.body).toEqual({ error: { code: 'CASKADE_CONDITION_FAILED', message: expect.any(String) }, version })
    expect(taken.headers.get('etag')).toBe(`"${version}"`)
    expect((await put('k', '{"value": 2}', { 'if-none-match': '*' })).status).toBe(412)
    expect((await put('k', `{"value": 2, "condition": {"ifVersion": ${version + 1}}}`)).status).toBe(412)
    expect((await put('k', '{"value": 2}', { 'if-match': `"${version + 1}"` })).status).toBe(412)
    expect((await put('k', '{"value": 2}', { 'if-match': 'nonsense' })).status).toBe(400)
    expect((await get('k')).body.value).toBe(1)
    const next = await put('k', `{"value": 2, "condition": {"ifVersion": ${version}}}`)
    expect(next.status).toBe(200)
    expect((await put('k', '{"value": 3}', { 'if-match': `"${next.body.version}"` })).status).toBe(200)
    expect((await put('absent', '{"value": 3}', { 'if-match': '*' })).body.version).toBe(0)
    expect((await ask('PUT', '/api/v1/kv/absent', 'x', { ...octets, 'if-match': '*' })).status).toBe(412)
    expect((await ask('DELETE', '/api/v1/kv/absent', undefined, { 'if-match': '*' })).status).toBe(412)
    expect((await ask('DELETE', '/api/v1/kv/k', undefined, { 'if-match': '"1"' })).status).toBe(412)
    expect((await ask('DELETE', '/api/v1/kv/k', undefined, { 'if-match': '*' })).status).toBe(200)
  })

  test('apply to reads', async () => {
    const { put, get } = await api()
    const { version } = (await put('k', '{"value": 1}')).body
    const same = await get('k', { 'if-none-match': `"${version}"` })
    expect([same.status, same.text, same.headers.get('etag')]).toEqual([304, '', `"${version}"`])
    expect((await get('k', { 'if-none-match': '"0", "99999"' })).status).toBe(200)
    expect((await get('k', { 'if-match': '"99999"' })).status).toBe(412)
  })

  test('of concurrent conditional writes exactly one succeeds per version', async () => {
    const { put, get } = await api()
    const created = await Promise.all(
      Array.from({ length: 20 }, (_, i) => put('race', `{"value": ${i}, "condition": "ifNotExists"}`)),
    )
    expect(created.filter(({ status }) => status === 200)).toHaveLength(1)
    await put('counter', '{"value": 0}')
    const increment = async () => {
      for (;;) {
        const { body } = await get('counter')
        const { status } = await put(
          'counter',
          `{"value": ${body.value + 1}, "condition": {"ifVersion": ${body.version}}}`,
        )
        if (status === 200) return
      }
    }
    await Promise.all(Array.from({ length: 10 }, increment))
    expect((await get('counter')).body.value).toBe(10)
  })
})

describe.each(bucketKinds)('reads of a $name cluster', (kind) => {
  test('see what the client has seen, at each node, or may be older if it wants that', async () => {
    const { put, ask } = await clusterApi(kind)
    for (let value = 1; value <= 20; value++) {
      const written = await put('k', `{"value": ${value}}`)
      const session = written.headers.get('caskade-session')!
      for (const { url } of clusterOf(kind).nodes.map(clientOf)) {
        const response = await fetch(`${url}/api/v1/kv/k?consistency=session`, {
          headers: { 'caskade-session': session },
        })
        expect(await response.json()).toMatchObject({ value, version: written.body.version })
        expect(response.headers.get('caskade-session')).not.toBeNull()
        const older = (await (await fetch(`${url}/api/v1/kv/k?consistency=eventual`)).json()) as { value?: number }
        expect(older.value ?? 0).toBeLessThanOrEqual(value)
      }
    }
    expect((await ask('GET', '/api/v1/kv/k?consistency=weak')).status).toBe(400)
    const broken = await ask('GET', '/api/v1/kv/k', undefined, { 'caskade-session': '?' })
    expect(broken.status).toBe(kind.differs('contexts') ? 200 : 400)
  })

  test('and its writes pass on the session of earlier ones', async () => {
    const { ask } = await clusterApi(kind)
    const session = 'zzzzzzzzzz'
    for (const [method, path, body] of [
      ['GET', 'kv/k'],
      ['PUT', 'kv/k', '{"value": 1}'],
      ['PUT', 'kv/k', '{"value": 1, "condition": "ifNotExists"}'],
      ['GET', 'kv/k'],
      ['POST', 'kv/batch', '{"keys": ["k"]}'],
      ['POST', 'kv/batch/write?atomic=false', '{"operations": [{"key": "k", "value": 2}]}'],
      ['DELETE', 'kv/k'],
    ] as const) {
      const { headers } = await ask(method, `/api/v1/${path}`, body, { 'caskade-session': session })
      expect(headers.get('caskade-session'), `${method} ${path}`).toBe(session)
    }
  })

  test('of many long values get all of them', async () => {
    const { put, batch } = await clusterApi(kind)
    const keys = Array.from({ length: 12 }, (_, i) => `long${i}`)
    const value = 'x'.repeat(1_000_000)
    for (const key of keys) await put(key, JSON.stringify({ value: key + value }))
    const { items } = (await batch(...keys, 'absent')).body
    expect(items.map((item: { value?: string }) => item.value?.length)).toEqual([
      ...keys.map((key) => key.length + value.length),
      undefined,
    ])
  })
})

describe.each(singleNodes)('the timestamp $where', ({ kind, api, isStandalone }) => {
  test('is the time of the last write, over HTTP and Redis', async () => {
    let now = 1_700_000_000_000
    const { node, put, get, ask, batch } = await api({ clock: () => now })
    const resp = (...args: string[]) => redis(node.resp.port, ...args)
    const timestamp = async (key: string) => {
      const each = (await get(key)).body.timestamp
      const [item] = (await batch(key)).body.items
      const listed = (await ask('GET', `/api/v1/kv?prefix=${key}&limit=1`)).body.items[0]
      expect([item.timestamp, listed.timestamp]).toEqual([each, each])
      return each
    }
    await put('a', '{"value": "1"}')
    await ask('POST', `/api/v1/kv/batch/write${batchQuery(kind)}`, '{"operations": [{"key": "b", "value": "2"}]}')
    await resp('SET', 'c', '3')
    await resp('MSET', 'd', '4', 'e', '5')
    const first = now
    now += 5000
    for (const key of 'abcde') expect([key, await timestamp(key)]).toEqual([key, first])
    // These commands leave the record unchanged, so its last-write timestamp must stay the same.
    expect((await put('a', '{"value": "x", "condition": "ifNotExists"}')).status).toBe(412)
    await resp('SETNX', 'a', 'x')
    await resp('PERSIST', 'a')
    await resp('GETEX', 'a')
    await resp('SETBIT', 'a', '0', '0')
    expect(await timestamp('a')).toBe(first)
    const changes: [string, ...string[]][] = [
      ['a', 'APPEND', 'a', '0'],
      ['b', 'EXPIRE', 'b', '100'],
      ['b', 'GETEX', 'b', 'EX', '200'],
      ['b', 'PERSIST', 'b'],
      ['c', 'INCR', 'c'],
      ['c', 'SETRANGE', 'c', '0', 'x'],
      ['f', 'RENAME', 'd', 'f'],
      ['g', 'COPY', 'e', 'g'],
      ['e', 'SETBIT', 'e', '0', '1'],
    ]
    for (const [key, ...args] of changes) {
      now += 10
      const change = async () => {
        expect(await resp(...args)).not.toMatch(/^-/)
        expect([args[0], await timestamp(key)]).toEqual([args[0], now])
      }
      await (/RENAME|COPY/.test(args[0]!) ? kind.unlessRefused('transactions', change) : change())
    }
  })

  if (isStandalone)
    test('is absent if the record was written without one', async () => {
      const { node, get, ask } = await api()
      node.store.putSync(Buffer.from('old'), Buffer.from('1'))
      expect(Object.keys((await get('old')).body)).toEqual(['key', 'value', 'version'])
      const raw = await ask('GET', '/api/v1/kv/old', undefined, { accept: 'application/octet-stream' })
      expect(raw.headers.get('caskade-timestamp')).toBeNull()
    })
})

describe.each(deployments)('batches $where', ({ kind, api, isStandalone }) => {
  test('read in the order of the keys', async () => {
    const { put, batch } = await api()
    await put('a', '{"value": "A"}')
    await put('%ff', '{"value": 12345678901234567890}')
    const { status, text } = await batch('missing', { base64: '/w==' }, 'a', 'a')
    expect(status).toBe(200)
    expect(text).toContain('"value":12345678901234567890,')
    const { items } = JSON.parse(text)
    expect(items.map((item: { found: boolean }) => item.found)).toEqual([false, true, true, true])
    expect(items[0]).toEqual({ found: false, key: 'missing' })
    expect(items[2]).toEqual({
      found: true,
      key: 'a',
      value: 'A',
      version: expect.any(Number),
      timestamp: expect.any(Number),
      ...contextIn(kind),
    })
    expect((await batch()).body).toEqual({ items: [] })
  })

  test('write all operations or none, in order', async () => {
    const { put, get, write, batch } = await api()
    const { version } = (await put('{t}old', '{"value": 1}')).body
    const operations = [
      { key: '{t}a', value: 1 },
      { type: 'put', key: '{t}b', value: 'AP8=', encoding: 'base64' },
      { type: 'delete', key: '{t}old', condition: { ifVersion: version } },
      { key: '{t}a', value: 2, condition: 'ifNotExists' },
    ]
    await kind.unlessRefused('transactions', async () => {
      const done = await succeeded(write(...operations))
      expect(done.body).toEqual({ success: true, count: 4, version: isStandalone ? version + 4 : expect.any(Number) })
    })
    if (kind.differs('transactions')) {
      const { items } = (await batch('{t}a', '{t}b', '{t}old')).body
      expect(items).toMatchObject([{ found: false }, { found: false }, { version }])
      return
    }
    expect((await get('{t}a')).body.value).toBe(2)
    expect((await get('{t}old')).status).toBe(404)
    const refused = await write({ key: '{t}c', value: 1 }, { key: '{t}a', value: 9, condition: 'ifNotExists' })
    expect([refused.status, refused.body.error.message]).toEqual([412, expect.stringContaining('operation 1')])
    const invalid = await write({ key: '{t}c', value: 1 }, { key: '', value: 1 })
    expect(invalid.status).toBe(400)
    expect((await batch('{t}c')).body.items[0].found).toBe(false)
    expect((await write()).body).toMatchObject({ success: true, count: 0 })
  })

  test('take operations as NDJSON', async () => {
    const { ask, get } = await api()
    const lines =
      '{"key": "{t}x", "value": {"deep": [1]}}\n\n{"key":"{t}y","value":"two"}\r\n{"type":"delete","key":"{t}x"}'
    const done = await ask('POST', `/api/v1/kv/batch/write${batchQuery(kind)}`, lines, {
      'content-type': 'application/x-ndjson',
    })
    expect(done.body).toMatchObject({ success: true, count: 3 })
    expect([(await get('{t}x')).status, (await get('{t}y')).body.value]).toEqual([404, 'two'])
    const broken = await ask('POST', `/api/v1/kv/batch/write${batchQuery(kind)}`, '{"key":"{t}z","value":1}\n{"key":', {
      'content-type': 'application/x-ndjson',
    })
    expect([broken.status, broken.body.error.code]).toEqual([400, 'CASKADE_INVALID_JSON'])
    expect(broken.body.error.message).toContain('line 2')
    expect((await get('{t}z')).status).toBe(404)
  })

  test('can have many keys of several partitions', async () => {
    const { write, batch, ask } = await api()
    const keys = Array.from({ length: 101 }, (_, i) => `k${i}`)
    const puts = keys.map((key) => ({ key, value: 1 }))
    const found = async () =>
      (await batch(...keys.slice(0, 3))).body.items.map((item: { found: boolean }) => item.found)
    const conflict = { key: 'other', value: 1, condition: 'ifExists' }
    await kind.unlessRefused('transactions', async () => {
      const long = await write(...puts)
      if (long.status === 400) throw long.body.error
      expect([long.status, await found()]).toEqual([200, [true, true, true]])
      const refused = await write(...puts.slice(3), conflict, { ...conflict, key: 'another' })
      expect([refused.status, refused.body.failed]).toEqual([
        412,
        [
          { operation: keys.length - 3, version: 0 },
          { operation: keys.length - 2, version: 0 },
        ],
      ])
      const done = await write(...puts.slice(2), { type: 'delete', key: keys[2] })
      expect(done.status).toBe(200)
    })
    expect(await found()).toEqual([!kind.differs('transactions'), !kind.differs('transactions'), false])
    const apart = (operations: unknown[]) =>
      ask('POST', '/api/v1/kv/batch/write?atomic=false', JSON.stringify({ operations }))
    expect([(await apart(puts)).status, await found()]).toEqual([200, [true, true, true]])
    const failed = [{ operation: puts.length, version: 0 }]
    expect((await apart([...puts, conflict])).body.failed).toEqual(failed)
  })

  test('have limits and a strict format', async () => {
    const { batch, write, ask } = await api()
    expect((await batch(...Array.from({ length: 1001 }, (_, i) => `k${i}`))).body.error.code).toBe('CASKADE_TOO_LARGE')
    expect((await write(...Array.from({ length: 10_001 }, () => ({ key: 'k', value: 1 })))).status).toBe(413)
    for (const body of [
      '',
      '[]',
      '{}',
      '{"keys": "a"}',
      '{"keys": [], "keys": []}',
      '{"keys": [], "x": 1}',
      '{"keys": [1]}',
      '{"keys": []} x',
      '\ufeff{"keys":[]}',
    ])
      expect((await ask('POST', '/api/v1/kv/batch', body)).status, body).toBe(400)
  })
})

describe.each(deployments)('listing $where', ({ kind, api }) => {
  test('pages in key order, by prefix, with and without values', async () => {
    const { ask, put } = await api()
    for (let i = 0; i < 25; i++) await put(`p/${String(i).padStart(2, '0')}`, `{"value": ${i}}`)
    await put('q', '{"value": "other"}')
    await put('%ff%01', '{"value": "bytes"}')
    const seen: string[] = []
    let cursor: string | undefined
    let pages = 0
    do {
      const { body } = await ask(
        'GET',
        `/api/v1/kv?prefix=p/&limit=10${cursor === undefined ? '' : `&cursor=${cursor}`}`,
      )
      seen.push(...body.items.map((item: { key: string }) => item.key))
      cursor = body.cursor
      pages++
    } while (cursor !== undefined)
    expect(pages).toBe(3)
    expect(seen).toEqual(Array.from({ length: 25 }, (_, i) => `p/${String(i).padStart(2, '0')}`))
    const { body: keys } = await ask('GET', '/api/v1/kv?values=false&limit=1000')
    expect(keys.items).toHaveLength(27)
    const first = { key: 'p/00', version: expect.any(Number), timestamp: expect.any(Number) }
    const ends = [first, expect.objectContaining({ key: { base64: '/wE=' } })]
    expect([keys.items[0], keys.items[26]]).toEqual(ends)
    expect((await ask('GET', '/api/v1/kv?prefix=%ff')).body.items).toHaveLength(1)
    expect((await ask('GET', '/api/v1/kv?prefix=none')).body).toEqual({ items: [] })
    for (const query of ['limit=0', 'limit=1001', 'cursor=zzz', 'prefix=%zz', 'nope=1'])
      expect((await ask('GET', `/api/v1/kv?${query}`)).status, query).toBe(400)
  })

  test('as NDJSON is valid input for batch/write', async () => {
    const { ask, write, put } = await api()
    const lines =
      '{"key": "a", "value": {"n": 1.50, "s": "é"}}\n{"key": "b", "value": "text"}\n{"key": "c", ' +
      '"value": "AP8=", "encoding": "base64"}\n'
    await ask('POST', `/api/v1/kv/batch/write${batchQuery(kind)}`, lines, { 'content-type': 'application/x-ndjson' })
    const list = (query: string) => ask('GET', `/api/v1/kv?${query}`, undefined, { accept: 'application/x-ndjson' })
    const linesOf = (text: string) => text.split(/(?<=\n)/)
    const listed = await list('limit=2')
    const rest = await list(`limit=2&cursor=${listed.headers.get('caskade-cursor')}`)
    expect([linesOf(listed.text).length, rest.headers.get('caskade-cursor')]).toEqual([2, null])
    expect(linesOf(listed.text + rest.text)).toEqual(linesOf(lines))
    await put('d', '{"value": [\n1\r\n]}')
    await put('e', '{"value": 1, "expiresAt": 99999999999999}')
    const more = (await list('cursor=k.aYw')).text
    expect(more).toBe('{"key": "d", "value": [ 1  ]}\n{"key": "e", "value": 1, "expiresAt": 99999999999999}\n')
    expect((await ask('GET', '/api/v1/kv', undefined, { accept: 'text/html' })).status).toBe(406)
    expect((await write()).status).toBe(200)
  })

  test('a page has fewer records if values are large', async () => {
    const { ask } = await api()
    for (const key of ['a', 'b', 'c']) await ask('PUT', `/api/v1/kv/${key}`, new Uint8Array(700_000), octets)
    const { body } = await ask('GET', '/api/v1/kv')
    expect(body.items).toHaveLength(2)
    const rest = (await ask('GET', `/api/v1/kv?cursor=${body.cursor}`)).body
    expect([...body.items, ...rest.items].map(({ key }) => key)).toEqual(['a', 'b', 'c'])
  })
})

describe.each(singleNodes)('errors $where', ({ kind, api }) => {
  test('a key that is too long is invalid, and the rest of its batch is not written', async () => {
    const { ask, batch } = await api()
    const longest = 'k'.repeat(kind.differs('sizeLimits') ? 32_000 : 65_535)
    const write = (...keys: string[]) =>
      ask(
        'POST',
        '/api/v1/kv/batch/write?atomic=false',
        JSON.stringify({ operations: keys.map((key) => ({ key, value: 1 })) }),
      )
    expect((await write(longest)).status).toBe(200)
    for (const { body } of [await write('a', `${longest}k`), await batch('a', `${longest}k`)])
      expect(body.error).toEqual({
        code: 'CASKADE_INVALID_KEY',
        message: expect.stringContaining(`${longest.length} bytes`),
      })
    expect((await batch('a', longest)).body.items).toMatchObject([{ found: false }, { found: true }])
  })

  test('have a status and a code', async () => {
    const { ask, put, get } = await api()
    const codes = async (response: ReturnType<typeof ask>) => [
      (await response).status,
      (await response).body.error.code,
    ]
    expect(await codes(ask('GET', '/nope'))).toEqual([404, 'CASKADE_NO_ROUTE'])
    const wrong = await ask('POST', '/api/v1/kv/a', '{}')
    expect([wrong.status, wrong.body.error.code, wrong.headers.get('allow')]).toEqual([
      405,
      'CASKADE_METHOD_NOT_ALLOWED',
      'DELETE, GET, HEAD, PUT',
    ])
    for (const path of ['batch', 'batch/write', 'batch/clear?prefix=a'])
      expect((await ask('PATCH', `/api/v1/kv/${path}`)).headers.get('allow'), path).toBe('DELETE, GET, HEAD, POST, PUT')
    expect(await codes(ask('DELETE', '/api/v1/kv'))).toEqual([405, 'CASKADE_METHOD_NOT_ALLOWED'])
    expect(await codes(ask('PUT', '/api/v1/kv/a', 'x', { 'content-type': 'text/plain' }))).toEqual([
      415,
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
    ])
    expect(
      await codes(ask('PUT', '/api/v1/kv/a', 'x', { 'content-type': 'application/x-www-form-urlencoded' })),
    ).toEqual([415, 'CASKADE_UNSUPPORTED_MEDIA_TYPE'])
    expect(await codes(ask('PUT', '/api/v1/kv/a', '{}', { 'content-type': 'application/x-ndjson' }))).toEqual([
      415,
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
    ])
    expect(await codes(ask('PUT', '/api/v1/kv/a'))).toEqual([415, 'CASKADE_UNSUPPORTED_MEDIA_TYPE'])
    expect(await codes(put('a', '{"value":'))).toEqual([400, 'CASKADE_INVALID_JSON'])
    expect(await codes(put('a', '{}'))).toEqual([400, 'CASKADE_BAD_REQUEST'])
    expect(await codes(ask('PUT', '/api/v1/kv/a', Buffer.from('{"value":"\xff"}', 'latin1')))).toEqual([
      400,
      'CASKADE_INVALID_JSON',
    ])
    await put('a', '{"value": 1}')
    expect(await codes(get('a', { accept: 'image/png' }))).toEqual([406, 'CASKADE_NOT_ACCEPTABLE'])
    expect(await codes(ask('GET', '/api/v1/kv/a?x=1'))).toEqual([400, 'CASKADE_BAD_REQUEST'])
  })
})

describe('operations', () => {
  test('health, status and OpenAPI', async () => {
    const { ask, node } = await api()
    expect((await ask('GET', '/livez')).body).toEqual({ status: 'alive' })
    for (const query of ['', '?scope=node', '?scope=cluster', '?verbose&t=1&t=2'])
      expect((await ask('GET', `/readyz${query}`)).body).toEqual({ status: 'ready' })
    expect((await ask('GET', '/readyz?scope=pod')).status).toBe(400)
    expect((await ask('GET', '/api/v1/status')).body).toMatchObject({
      pid: process.pid,
      ready: true,
      http: { port: node.http.port },
    })
    const { body } = await ask('GET', '/openapi.json')
    expect(Object.keys(body.paths).sort()).toEqual([
      '/api/v1/bucket-plans',
      '/api/v1/buckets',
      '/api/v1/buckets/',
      '/api/v1/buckets/{prefix}',
      '/api/v1/changes',
      '/api/v1/checkpoint',
      '/api/v1/checkup',
      '/api/v1/cluster',
      '/api/v1/cluster/changes',
      '/api/v1/cluster/check',
      '/api/v1/cluster/compaction',
      '/api/v1/cluster/disk-usage',
      '/api/v1/cluster/give-up',
      '/api/v1/cluster/join',
      '/api/v1/cluster/maintenance',
      '/api/v1/cluster/moves',
      '/api/v1/cluster/replicas',
      '/api/v1/cluster/slots',
      '/api/v1/cluster/upgrade',
      '/api/v1/cluster/upgrade/finish',
      '/api/v1/collections/members',
      '/api/v1/explain/{key}',
      '/api/v1/history',
      '/api/v1/indexes',
      '/api/v1/indexes/{name}',
      '/api/v1/indexes/{name}/check',
      '/api/v1/indexes/{name}/records',
      '/api/v1/kv',
      '/api/v1/kv/batch',
      '/api/v1/kv/batch/clear',
      '/api/v1/kv/batch/write',
      '/api/v1/kv/{key}',
      '/api/v1/status',
      '/api/v1/transactions',
      '/api/v1/users',
      '/api/v1/users/{user}',
      '/livez',
      '/metrics',
      '/openapi.json',
      '/readyz',
    ])
    expect(Object.keys(body.paths['/api/v1/kv/batch/write'].post.requestBody.content)).toEqual([
      'application/json',
      'application/x-ndjson',
    ])
    expect(Object.keys(body.paths['/api/v1/kv/{key}'])).toEqual(['get', 'put', 'delete'])
  })

  test('metrics', async () => {
    const { ask, put, node } = await api()
    await put('a', '{"value": 1}')
    await ask('GET', '/api/v1/kv/none')
    await redis(node.resp.port, 'GET', 'a')
    const { text } = await ask('GET', '/metrics')
    expect(text).toMatch(
      /^caskade_http_request_duration_seconds_count\{method="PUT",route="\/api\/v1\/kv\/:key",status="200"\} 1$/m,
    )
    expect(text).toMatch(/^caskade_http_request_duration_seconds_bucket\{.*status="404",le="\+Inf"\} 1$/m)
    expect(text).toMatch(/^caskade_resp_command_duration_seconds_count\{command="get"\} 1$/m)
    expect(text).toMatch(/^caskade_resp_command_duration_seconds_bucket\{command="get",le="2.097152"\} 1$/m)
    expect(text).toMatch(/^caskade_store_writes_refused 0$/m)
    expect(text).toMatch(/^caskade_store_writes_total 1$/m)
    expect(text).toMatch(/^caskade_ready 1$/m)
    const positive = (name: string) => new RegExp(`^${name} (0\\.0*)?[1-9]`, 'm')
    for (const name of ['nodejs_heap_size_used_bytes', 'process_open_fds']) expect(text).toMatch(positive(name))
    // The lag is sampled every 10 ms and reset by each scrape. Without a sample, its percentiles are 0.
    await expect
      .poll(async () => (await ask('GET', '/metrics')).text)
      .toMatch(positive('nodejs_eventloop_lag_p99_seconds'))
    const names = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
    expect(names.filter((line) => !/^(?:caskade|nodejs|process)_/.test(line))).toEqual([])
  })
})

describe('with a password', () => {
  test('every path requires it, except health and metrics from the same machine', async () => {
    const { ask, node } = await api({ password: 'secret' })
    for (const [method, path] of [
      ['GET', '/api/v1/kv/a'],
      ['GET', '/api/v1/kv'],
      ['PUT', '/api/v1/kv/a'],
      ['DELETE', '/api/v1/kv/a'],
      ['POST', '/api/v1/kv/batch'],
      ['POST', '/api/v1/kv/batch/write'],
      ['POST', '/api/v1/transactions'],
      ['GET', '/api/v1/status'],
      ['GET', '/openapi.json'],
      ['GET', '/nope'],
      ['GET', '//metrics'],
      ['GET', '/metrics/'],
      ['GET', '/METRICS'],
    ] as const) {
      const response = await ask(method, path)
      expect([response.status, response.body.error.code], path).toEqual([401, 'CASKADE_UNAUTHORIZED'])
      expect(response.headers.get('www-authenticate')).toContain('Bearer')
    }
    for (const path of ['/livez', '/readyz', '/metrics']) expect((await ask('GET', path)).status, path).toBe(200)
    const bearer = { authorization: 'Bearer secret' }
    expect((await ask('PUT', '/api/v1/kv/a', '{"value": 1}', bearer)).status).toBe(200)
    expect((await ask('GET', '/api/v1/kv/a', undefined, { authorization: `Basic ${btoa('any:secret')}` })).status).toBe(
      200,
    )
    expect((await ask('GET', '/api/v1/kv/a', undefined, { authorization: 'Bearer wrong' })).status).toBe(401)
    expect(await redis(node.resp.port, 'GET', 'a')).toMatch(/^-NOAUTH/)
  })

  test.for(['forwarded', 'via', 'x-forwarded-for', 'x-real-ip'])(
    'a request with the header %s comes from a proxy on the same machine, and counts as remote',
    async (name) => {
      const { ask } = await api({ password: 'secret' })
      const reason = 'the store rejects writes: the record "user:1" in /srv/data is corrupt'
      const unready = vi.spyOn(NodeHealth.prototype, 'notReadyReasons').mockReturnValue([reason])
      onTestFinished(() => unready.mockRestore())
      const proxied = (path: string, headers = {}) => ask('GET', path, undefined, { [name]: '192.0.2.1', ...headers })

      expect((await ask('GET', '/readyz')).body.reasons).toEqual([reason])
      expect((await proxied('/readyz')).body.reasons).toEqual(['the store rejects writes'])
      expect((await proxied('/readyz', { authorization: 'Bearer wrong' })).status).toBe(401)
      expect((await proxied('/metrics')).status).toBe(401)
      expect((await proxied('/livez')).status).toBe(200)

      const bearer = { authorization: 'Bearer secret' }
      expect((await proxied('/readyz', bearer)).body.reasons).toEqual([reason])
      expect((await proxied('/metrics', bearer)).status).toBe(200)
    },
  )

  test('without one, requests for other host names than loopback ones are refused', async () => {
    const { url } = await testNode()
    const { request } = await import('node:http')
    const status = (host: string) =>
      new Promise((resolve, reject) => {
        request(`${url}/livez`, { headers: { host } }, (response) => {
          response.resume()
          resolve(response.statusCode)
        })
          .on('error', reject)
          .end()
      })
    expect([await status('localhost:7380'), await status('127.0.0.1'), await status('[::1]:1')]).toEqual([
      200, 200, 200,
    ])
    expect([await status('evil.example:7380'), await status('127.0.0.1.evil.example')]).toEqual([403, 403])
  })
})

describe.each(deploymentsOfBothKinds)('batch/clear $where', ({ testNode }) => {
  const json = { accept: 'application/json' }
  async function withKeys() {
    const client = clientOf((await testNode()).node)
    for (const key of ['a1', 'a2', 'a3', 'b']) await client.put(key, '{"value":1}')
    const clear = (query: string, headers: Record<string, string>) =>
      client.ask('POST', `/api/v1/kv/batch/clear?${query}`, undefined, headers)
    return { ...client, clear }
  }

  test('counts and deletes with a response in JSON', async () => {
    const { clear, get } = await withKeys()
    const done = { status: 200, body: { deleted: 3, isDone: true } }
    expect(await clear('prefix=a&dryRun=true', json)).toMatchObject(done)
    expect(await clear('prefix=a', json)).toMatchObject(done)
    expect([(await get('a1')).status, (await get('b')).status]).toEqual([404, 200])
    expect(await clear('prefix=b&w=7', json)).toMatchObject({ status: 400, body: { error: {} } })
  })

  test('streams unless Accept prefers JSON and has no wildcard for all types', async () => {
    const { node, clear } = await withKeys()
    const typeFor = async (accept: string) =>
      (await clear('prefix=a&dryRun=true', { accept })).headers.get('content-type')?.split(';')[0]
    const ndjson = 'application/x-ndjson'
    const axios = 'application/json, text/plain, */*'
    for (const accept of ['', '*/*', 'application/*', ndjson, `${ndjson}, application/json`, axios, 'text/plain'])
      expect(await typeFor(accept), accept).toBe(ndjson)
    for (const accept of ['Application/JSON; charset=utf-8', `application/json, ${ndjson}`])
      expect(await typeFor(accept), accept).toBe('application/json')
    const withoutAccept =
      'POST /api/v1/kv/batch/clear?prefix=a HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n'
    expect(await rawExchange(node.http.port, withoutAccept)).toMatch(/x-ndjson.*{"deleted":3,"isDone":true}\n/s)
  })

  test('reports a failure partway with the number of deleted keys', async () => {
    const { clear, put } = await withKeys()
    const deletePrefix = Router.prototype.deletePrefix
    const spy = vi.spyOn(Router.prototype, 'deletePrefix')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(async function (this: Router, _prefix, quorum, watcher) {
      await deletePrefix.call(this, Buffer.from('a1'), quorum, watcher)
      throw new RequestError('CASKADE_UNAVAILABLE', 'no leader')
    })
    const error = { code: 'CASKADE_UNAVAILABLE', message: 'no leader' }
    const failed = await clear('prefix=a', json)
    expect([failed.status, failed.headers.get('retry-after'), failed.body]).toEqual([503, '1', { error, deleted: 1 }])
    await put('a1', '{"value":1}')
    const stream = await clear('prefix=a', {})
    expect(stream.status).toBe(200)
    expect(JSON.parse(stream.text.trim().split('\n').at(-1)!)).toEqual({ deleted: 1, isDone: false, error })
  })
})

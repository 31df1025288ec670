import { once } from 'node:events'
import { request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { clientOf } from '../../testing/api-client.js'
import { caskade } from '../../testing/caskade-process.js'
import { testCertificates } from '../../testing/test-certificates.js'
import { rawExchange, testNode } from '../../testing/test-node.js'

/* Sends the requests of the specification as they are written there. */

const config = { requestTimeoutMs: 30_000 }

async function batchGet(url: string, keys: string[]): Promise<unknown> {
  const body = JSON.stringify({ keys })
  const headers = { 'content-type': 'application/json', 'content-length': body.length }
  const [response] = await once(
    request(`${url}/api/v1/kv/batch`, { method: 'BATCH_GET', headers }).end(body),
    'response',
  )
  return JSON.parse(Buffer.concat(await response.toArray()).toString())
}

test.for(['strong', 'multi-master'] as const)('a %s cluster serves the specified requests', async (defaultBucket) => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, defaultBucket, config })
  const [a, b, c] = [1, 2, 3].map((number) => clientOf(cluster.node(number).server))
  const create = '{"value": {"name": "Ada"}, "condition": "ifNotExists"}'
  const created = await a!.put('user123', create)
  const { version } = created.body
  expect(created.body).toMatchObject({ success: true, version: expect.any(Number) })
  expect((await b!.put('user123', create)).status).toBe(412)
  expect((await c!.get('user123')).body).toMatchObject({
    key: 'user123',
    value: { name: 'Ada' },
    version,
    timestamp: expect.any(Number),
  })
  const replace = JSON.stringify({ value: 2, condition: { ifVersion: version } })
  expect([(await b!.put('user123', replace)).status, (await c!.put('user123', replace)).status]).toEqual([200, 412])
  expect((await a!.ask('DELETE', '/api/v1/kv/user123')).body).toMatchObject({ success: true })
  expect((await b!.get('user123')).status).toBe(404)

  expect((await a!.put('key1?w=2', '{"value": 1}')).status).toBe(200)
  expect((await b!.get('key1?r=2')).body.value).toBe(1)
  expect((await a!.put('key2', '{"value": 2, "ttlSeconds": 3600}')).status).toBe(200)
  const items = [
    { key: 'key1', value: 1 },
    { key: 'key2', value: 2 },
  ]
  expect(await batchGet(c!.url, ['key1', 'key2'])).toMatchObject({ items })
  expect((await c!.batch('key1', 'key2')).body).toMatchObject({ items })
  cluster.advance(3_601_000)
  expect((await b!.get('key2')).status).toBe(404)

  const eventual = '{"kind": "multi-master", "n": 3, "r": 1, "w": 1}'
  expect((await a!.ask('PUT', '/api/v1/buckets/likes:', eventual)).status).toBe(200)
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  expect((await a!.put('likes:1', '{"value": 1}')).status).toBe(200)
  expect((await a!.get('likes:1')).body.value).toBe(1)
})

test.for([
  { nodes: 1, replicas: 3, r: 1, w: 1 },
  { nodes: 2, replicas: 3, r: 1, w: 1 },
  { nodes: 3, replicas: 1, r: 1, w: 1 },
  { nodes: 3, replicas: 3, r: 3, w: 2 },
  { nodes: 5, replicas: 5, r: 5, w: 3 },
])('$nodes nodes with the factor $replicas accept r=$r and w=$w for strong keys', async ({ nodes, replicas, r, w }) => {
  await using cluster = await createTestCluster({ nodes, replicas, partitions: 2, config })
  const { ask } = clientOf(cluster.node(1).server)
  const operations = '{"operations": [{"type": "put", "key": "a", "value": 1}]}'
  for (const [method, path, largest, body] of [
    ['PUT', 'a?w', w, '{"value": 1}'],
    ['GET', 'a?r', r],
    ['POST', 'batch?r', r, '{"keys": ["a", "b"]}'],
    ['DELETE', 'a?w', w],
    ['POST', 'batch/write?w', w, operations],
    ['POST', 'batch/write?atomic=false&w', w, operations],
    ['POST', 'batch/clear?prefix=a&w', w],
  ] as const) {
    const refused = await ask(method, `/api/v1/kv/${path}=${largest + 1}`, body)
    expect([refused.status, refused.text], path).toEqual([
      400,
      expect.stringContaining(`at most ${path.at(-1)}=${largest},`),
    ])
    expect((await ask(method, `/api/v1/kv/${path}=${largest}`, body)).status, path).toBe(200)
  }
})

test('with r, a strong key is read linearizably even if the level allows less', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 1, config })
  const run = (...args: string[]) => caskade([...args, '--url', cluster.url])
  expect((await run('put', 'a', 'old', '--write-quorum', '2')).code).toBe(0)
  expect((await run('get', 'a', '--read-quorum', '3')).out).toContain('old')
  const leader = cluster.leaderOf('a')!
  const follower = cluster.nodes.find((node) => node !== leader)!
  const { get, ask } = clientOf(follower.server)
  await expect.poll(async () => (await get('a?consistency=eventual')).body.value, { timeout: 30_000 }).toBe('old')
  cluster.partition(follower)
  await clientOf(leader.server).put('a', '{"value": "new"}')
  const reading = get('a?consistency=eventual&r=1')
  // Let the read arrive while the follower still has the old value.
  await ask('GET', '/livez')
  cluster.heal()
  expect((await reading).body.value).toBe('new')
})

describe('BATCH_GET', () => {
  const body = '{"keys": ["a"]}'
  const head = (target: string) =>
    `BATCH_GET ${target} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n`
  const batch = head('/api/v1/kv/batch') + body
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`

  /** Sends the pieces in separate writes, and resolves to all that arrives until `count` responses have bodies. */
  async function exchange(socket: Socket, pieces: Iterable<string>, count = 1): Promise<string> {
    let text = ''
    const onData = (chunk: Buffer) => (text += chunk)
    socket.on('data', onData)
    for (const piece of pieces) {
      socket.write(piece)
      await setImmediate()
    }
    await expect.poll(() => text.match(/\r\n\r\n\{/g)?.length, { timeout: 30_000, interval: 5 }).toBe(count)
    socket.off('data', onData)
    return text
  }

  test.for(['plain', 'TLS'])('is served between other requests on a %s connection', async (kind) => {
    const { files, ca } = await testCertificates()
    const { node } = await testNode({ tls: files })
    await clientOf(node).put('a', '{"value": 7}')
    const socket =
      kind === 'TLS'
        ? connectTls({ port: node.tlsPorts!.http, host: '127.0.0.1', ca })
        : connect(node.http.port, '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    socket.setNoDelay()
    const found = /^HTTP\/1.1 200 .*"items":\[\{"found":true,"key":"a","value":7/s
    expect(await exchange(socket, [batch])).toMatch(found)
    expect(await exchange(socket, [get('/api/v1/kv/a')])).toMatch(/^HTTP\/1.1 200/)
    expect(await exchange(socket, [head('/api/v1/kv/batch?r=1'), body])).toMatch(found)
    expect(await exchange(socket, [get('/api/v1/buckets')])).toMatch(/^HTTP\/1.1 200/)
    expect(await exchange(socket, batch)).toMatch(found)
    expect(await exchange(socket, [batch + get('/api/v1/buckets')], 2)).toMatch(found)
    expect(await exchange(socket, [get('/api/v1/kv/a') + batch], 2)).toMatch(/ 200 .* 400 .*POST \/api\/v1\/kv\/batch/s)
  })

  test('is no alias of other routes, and its error names POST where it is not served', async () => {
    const refusal = /^HTTP\/1.1 400 .*send POST \/api\/v1\/kv\/batch/s
    const { node } = await testNode()
    for (const target of ['/api/v1/kv/batch/write', '/api/v1/kv/batch/clear?prefix=a', '/api/v1/kv/a'])
      expect(await rawExchange(node.http.port, head(target) + body)).toMatch(refusal)
    const other = await testNode({ httpLimits: { hasSocketPath: false } })
    expect(await rawExchange(other.node.http.port, batch)).toMatch(refusal)
  })
})

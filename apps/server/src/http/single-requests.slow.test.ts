import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NodeHealth } from '../admin/node-health.js'
import type { Node } from '../node.js'
import { StrongRoute } from '../routing/strong-route.js'
import { createTestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { metric, pollMetric } from '../testing/port-waits.js'
import { RawHttpClient } from '../testing/raw-http-client.js'
import { redisClient } from '../testing/redis-client.js'
import { testCertificates } from '../testing/test-certificates.js'
import { testNode } from '../testing/test-node.js'
import { withOwnSecret } from '../testing/user-clients.js'

/* Requests for one key, which repeat a known head and run together at the end of a turn. */

const head = (start: string, fields: string[]) =>
  `${[`${start} HTTP/1.1`, 'Host: localhost', ...fields].join('\r\n')}\r\n\r\n`
const get = (key: string, ...fields: string[]) => head(`GET /api/v1/kv/${key}`, fields)
const del = (key: string, ...fields: string[]) => head(`DELETE /api/v1/kv/${key}`, fields)
function put(key: string, value: string, ...fields: string[]): string {
  const body = JSON.stringify({ value })
  return (
    head(`PUT /api/v1/kv/${key}`, [...fields, 'Content-Type: application/json', `Content-Length: ${body.length}`]) +
    body
  )
}

/** Sends a request, and returns its response. */
async function exchange(client: RawHttpClient, request: string): Promise<string> {
  client.received = ''
  await client.send(request)
  await client.responses(1)
  return client.received
}

const statusOf = (response: string) => Number(response.slice(9, 12))
const repeatedHeads = ({ http }: Node) => metric(http.port, 'caskade_http_repeated_heads_total')

test.each([false, true])('responses are those of Fastify, byte for byte (in a cluster: %s)', async (isCluster) => {
  const requests = ['a', 'm:a', 'caf%C3%A9%22'].flatMap((key) => [
    get(key),
    put(key, 'one'),
    put(key, 'tw"o \xc3\xa9'),
    get(key),
    get(key, 'Accept: application/octet-stream'),
    get(key, 'If-None-Match: *'),
    get(`${key}?consistency=session`, 'caskade-session: 0,1-1'),
    put(key, 'three', 'If-Match: "1"'),
    del(key),
  ])
  const transcripts: string[][] = []
  for (const httpLimits of [{ hasDirectRoute: false }, {}]) {
    const { node, url } = await testNode({ httpLimits, ...(isCluster && { peerPort: 0, partitions: 8 }) })
    const bucket = {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: '{"kind":"multi-master","n":1,"r":1,"w":1,"rule":"lww"}',
    }
    if (isCluster) expect((await fetch(`${url}/api/v1/buckets/m:`, bucket)).status).toBe(200)
    const client = await RawHttpClient.connect(node.http.port)
    const responses: string[] = []
    for (const request of [...requests, ...requests]) responses.push(await exchange(client, request))
    const times =
      /\d{13,}|(?<=^Date: |^caskade-epoch: |^caskade-session: 0,\w+-|^caskade-context: |"context":")[^\r"]+/gm
    // Versions and contexts vary in length, so their bytes are subtracted from the body's.
    const timeBytesOf = (text: string) => text.slice(text.indexOf('\r\n\r\n')).match(times)?.join('').length ?? 0
    const withoutTimes = (text: string) =>
      text.replace(times, '<time>').replace(/(?<=content-length: )\d+/, (bytes) => `${+bytes - timeBytesOf(text)}`)
    transcripts.push(responses.map(withoutTimes))
    if (httpLimits.hasDirectRoute === undefined)
      expect(await repeatedHeads(node)).toBeGreaterThan(1.5 * requests.length)
  }
  expect(transcripts[1]).toEqual(transcripts[0])
  expect(new Set(transcripts[0]!.map(statusOf))).toEqual(new Set([200, 304, 404, 412]))
  for (const text of transcripts[0]!.filter((each) => statusOf(each) !== 412))
    expect(text.includes('caskade-epoch'), text).toBe(isCluster)
})

test.each([false, true])(
  'a change of users applies to the next request on an open connection (TLS: %s)',
  async (isTls) => {
    const certificates = isTls ? await testCertificates() : undefined
    const { node } = await testNode({ ...withOwnSecret, password: 'open sesame', tls: certificates?.files })
    const admin = await redisClient(node)
    await admin.raw.call('AUTH', 'open sesame')
    const as = (login: string, id: number) => [`Authorization: Basic ${btoa(login)}`, `X-Forwarded-For: 10.0.0.${id}`]
    const changes: [change: string, request: (...fields: string[]) => string, status: number][] = [
      ['SETUSER ada resetpass >two', (...fields) => get('a', ...fields), 401],
      ['SETUSER ada off', (...fields) => get('a', ...fields), 401],
      ['DELUSER ada', (...fields) => put('a', 'x', ...fields), 401],
      ['SETUSER ada resetkeys ~b', (...fields) => get('a', ...fields), 403],
      ['SETUSER ada -set', (...fields) => put('a', 'x', ...fields), 403],
    ]
    for (const [change, request, status] of changes) {
      await admin.last('ACL SETUSER ada reset on >one ~a +@all')
      // As a proxy does, the connection carries the requests of two users.
      const client = await RawHttpClient.connect(node.tlsPorts?.http ?? node.http.port, { ca: certificates?.ca })
      const statusFor = async (text: string) => statusOf(await exchange(client, text))
      for (const login of ['default:open sesame', 'ada:one', 'ada:one']) await statusFor(put('a', 'x', ...as(login, 1)))
      await statusFor(request(...as('ada:one', 2)))
      const before = await repeatedHeads(node)
      expect([
        await statusFor(request(...as('ada:one', 33))),
        await statusFor(put('b', 'x', ...as('ada:one', 4))),
        await statusFor(put('b', 'x', ...as('default:open sesame', 5))),
      ]).toEqual([200, 403, 200])
      expect(await repeatedHeads(node)).toBe(before + 3)
      await admin.last(`ACL ${change}`)
      expect(await statusFor(request(...as('ada:one', 6))), change).toBe(status)
    }
  },
)

test('a node that has begun to refuse clients also refuses a known head', async () => {
  const { node } = await testNode()
  const client = await RawHttpClient.connect(node.http.port)
  for (const key of 'ab') await exchange(client, get(key))
  expect(await repeatedHeads(node)).toBe(1)
  const refusal = vi.spyOn(NodeHealth.prototype, 'refusal', 'get').mockReturnValue('this node was removed')
  onTestFinished(() => refusal.mockRestore())
  expect(await exchange(client, get('c'))).toMatch(/^HTTP\/1.1 503 .*this node was removed/s)
})

test('a known head needs the password like any other', async () => {
  const { node } = await testNode({ password: 'open sesame' })
  const statuses: number[] = []
  for (const password of ['open sesame', 'open sesame', 'open sesamf'])
    statuses.push(
      statusOf(
        await exchange(await RawHttpClient.connect(node.http.port), get('a', `Authorization: Bearer ${password}`)),
      ),
    )
  expect([statuses, await repeatedHeads(node)]).toEqual([[404, 404, 401], 1])
})

test.each([{ hasDirectRoute: false }, { hasSocketPath: false }, {}])(
  'the slow log names slow requests with %j',
  async (httpLimits) => {
    const { node } = await testNode({ httpLimits })
    const [admin, client] = [await redisClient(node), await RawHttpClient.connect(node.http.port)]
    const logged = async () => (await admin.raw.call('SLOWLOG', 'GET')).match(/HTTP\s.*?127\.0\.0\.1:\d+/gs) ?? []
    await admin.last('CONFIG SET slowlog-log-slower-than 600000000')
    await exchange(client, put('a', 'secret'))
    expect(await logged()).toEqual([])
    await admin.last('CONFIG SET slowlog-log-slower-than 0')
    for (const request of [put('k'.repeat(130), 'secret'), get('a%20b')]) await exchange(client, request)
    const address = `127.0.0.1:${client.socket.localPort}`
    expect((await logged()).map((entry) => entry.split(/\r\n\$\d+\r\n/))).toEqual([
      ['HTTP', 'GET', 'a b', address],
      ['HTTP', 'PUT', `${'k'.repeat(128)}... (2 more bytes)`, address],
    ])
  },
)

describe('in a cluster', () => {
  const keys = Array.from({ length: 40 }, (_, i) => `key${i}`)

  /** Returns a connection for each key, all of which the node has accepted. */
  async function connections({ http }: Node): Promise<RawHttpClient[]> {
    const clients = await Promise.all(keys.map(() => RawHttpClient.connect(http.port)))
    for (const client of clients) await exchange(client, head('GET /livez', []))
    for (const client of clients) client.received = ''
    return clients
  }

  test('a partition without a leader delays only its own requests of a turn, whose bodies count as memory', async () => {
    await using cluster = await createTestCluster({
      nodes: 3,
      partitions: 8,
      replicas: 1,
      config: { requestTimeoutMs: 600_000 },
    })
    const { server } = cluster.node(1)
    const isSlow = keys.map((key) => cluster.leaderOf(key) === cluster.node(3))
    const clients = await connections(server)
    for (const key of keys) await exchange(clients[0]!, put(key, key))
    clients[0]!.received = ''
    cluster.partition(3)
    await pollMetric(server.http.port, 'caskade_http_body_bytes').toBe(0)
    await vi.waitFor(
      () =>
        expect(
          server.partitions!.node.strong!.works(
            server.partitions!.of(Buffer.from(keys[isSlow.indexOf(true)]!), 0, keys[isSlow.indexOf(true)]!.length),
          ),
        ).toBe(false),
      60_000,
    )
    const requests = keys.map((key, i) => (i % 2 === 0 ? get(key) : put(key, 'new')))
    await Promise.all(clients.map((client, i) => client.send(requests[i]!)))
    await Promise.all(clients.filter((_, i) => !isSlow[i]).map((client) => client.responses(1)))
    expect(clients.map(({ received }) => received === '')).toEqual(isSlow)
    const slowWrites = isSlow.filter((each, i) => each && i % 2 === 1).length
    expect(slowWrites).toBeGreaterThan(0)
    expect(await metric(server.http.port, 'caskade_http_body_bytes')).toBe(slowWrites * '{"value":"new"}'.length)
    cluster.heal()
    for (const [i, client] of clients.entries()) {
      await client.responses(1)
      expect(client.received).toContain(i % 2 === 0 ? `{"key":"${keys[i]}","value":"${keys[i]}"` : '{"success":true')
    }
  })

  test('the reads of a turn share their lookups, and those of keys that the node leads are not submitted', async () => {
    await using cluster = await createTestCluster({ nodes: 3, partitions: 8, config: { requestTimeoutMs: 60_000 } })
    expect((await bucketClient(cluster.node(1)).create('key3')).status).toBe(200)
    await cluster.ready()
    const { server } = cluster.node(1)
    const clients = await connections(server)
    for (const [i, key] of keys.entries()) await exchange(clients[i]!, put(key, `value of ${key}`))
    const strong = keys.filter((key) => !key.startsWith('key3'))
    const led = strong.filter((key) => cluster.leaderOf(key) === cluster.node(1))
    const prefetch = vi.spyOn(server.store, 'prefetch')
    const submit = vi.spyOn(server.partitions!, 'submit')
    const readOne = vi.spyOn(StrongRoute.prototype, 'readOne')
    onTestFinished(() => void vi.restoreAllMocks())
    // Retry, because a leader's lease may expire briefly on a busy machine.
    await vi.waitFor(async () => {
      vi.clearAllMocks()
      const responses = await Promise.all(clients.map((client, i) => exchange(client, get(keys[i]!))))
      expect(responses.map((text) => /"value":"value of (\w+)"/.exec(text)?.[1])).toEqual(keys)
      expect(new Set(readOne.mock.calls.map((call) => call[4])).size, 'readings of the clocks').toBe(1)
      expect(submit.mock.calls.filter(([, , , command]) => command[0] === 4)).toHaveLength(strong.length - led.length)
      expect(prefetch.mock.calls.reduce((sum, [, , count]) => sum + count, 0)).toBeGreaterThanOrEqual(led.length - 1)
    }, 30_000)
  })
})

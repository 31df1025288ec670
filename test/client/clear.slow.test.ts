import { type Client, connect } from '@caskade/client'
import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'

let cluster: TestCluster
let client: Client
const call = { timeoutMs: 60_000 }
const redis = (...words: string[]) => client.rawCommand(words, call)
const keys = async (pattern = '*') => ((await redis('KEYS', pattern)) as Buffer[]).map(String).sort()
const fill = (prefix: string, count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => redis('SET', `${prefix}${i}`, '1')))
const api = (path: string, init: RequestInit) =>
  fetch(`http://127.0.0.1:${cluster.node(1).server.http.port}/api/v1/${path}`, init)

async function clearByHttp(query: string) {
  const response = await api(`kv/batch/clear?${query}`, { method: 'POST' })
  return { status: response.status, ...JSON.parse((await response.text()).trim().split('\n').at(-1)!) }
}

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 8, config: { requestTimeoutMs: 30_000 } })
  client = await connect(`caskade://${cluster.nodes.map(({ host, port }) => `${host}:${port}`)}`, {}, call)
  const headers = { 'content-type': 'application/json' }
  await api('buckets/a:multi:', { method: 'PUT', headers, body: '{"kind":"multi-master"}' })
})
afterEach(async () => {
  await redis('FLUSHALL')
  expect(await redis('DBSIZE')).toBe(0)
  vi.restoreAllMocks()
})
afterAll(async () => {
  await client.close()
  await cluster.close()
})

describe('range jobs', () => {
  async function prepare() {
    await Promise.all([
      fill('a:', 100),
      fill('a:multi:', 20),
      redis('MSET', 'a', '1', 'a;', '1'),
      redis('SADD', 'a:set', 'x'),
    ])
  }

  test('the client clears a range with strong and multi-master keys', async () => {
    await prepare()
    await client.clear({ gt: Buffer.from('a:0'), lt: Buffer.from('a:multi:9') }, call)
    expect(await keys()).toEqual(['a', 'a:0', 'a:multi:9', 'a:set', 'a;'])
  })

  test('HTTP counts and deletes a prefix', async () => {
    await prepare()
    expect(await clearByHttp('prefix=a:&dryRun=true')).toEqual({ status: 200, deleted: 121, isDone: true })
    for (const query of ['', 'prefix=', 'prefix=a:1&w=3', 'prefix=a:&dryrun=true'])
      expect((await clearByHttp(query)).status, query).toBe(400)
    expect(await clearByHttp('prefix=a:multi:1&w=3')).toMatchObject({ deleted: 11, isDone: true })
    expect(await clearByHttp('prefix=a:')).toMatchObject({ deleted: 110, isDone: true })
    expect(await keys()).toEqual(['a', 'a;'])
  })

  test('KEYS and SCAN filter by pattern and type', async () => {
    await prepare()
    expect(await keys('a:*19')).toEqual(['a:19', 'a:multi:19'])
    const found: string[] = []
    let cursor = '0'
    do {
      const [next, page] = (await redis('SCAN', cursor, 'TYPE', 'set', 'MATCH', '?:*')) as [Buffer, Buffer[]]
      cursor = String(next)
      found.push(...page.map(String))
    } while (cursor !== '0')
    expect(found).toEqual(['a:set'])
  })
})

test('the clear of a client lists no key, and goes on at another node if its own is killed', async () => {
  await fill('b:', 300)
  const pages = vi.spyOn(client, 'pages')
  let restarted: Promise<void> | undefined
  for (const node of cluster.nodes)
    vi.spyOn(node.server.clusterParts!.localMember.peers, 'callMember').mockImplementationOnce(async () => {
      restarted ??= cluster.kill(node).then(() => cluster.restart(node))
    })
  await client.clear({ prefix: Buffer.from('b:') }, call)
  expect([await keys(), pages.mock.calls]).toEqual([[], []])
  await expect(restarted).resolves.toBeUndefined()
  await cluster.ready()
})

test('many clears at once all end', async () => {
  await fill('c:', 30)
  await Promise.all(
    Array.from({ length: 29 }, (_, i) => Buffer.from(`c:${i}`)).map((key) =>
      client.clear({ gte: key, lte: key }, call),
    ),
  )
  expect(await keys()).toEqual(['c:29'])
})

test('a clear that is aborted while the leaders work is uncertain', async () => {
  const aborting = new AbortController()
  for (const { server } of cluster.nodes)
    vi.spyOn(server.clusterParts!.localMember.peers, 'callMember').mockImplementationOnce(async () => aborting.abort())
  const clearing = client.clear({ prefix: Buffer.from('d:') }, { ...call, signal: aborting.signal })
  await expect(clearing).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
})

test('one SCAN reads one page of a multi-master bucket, also if no key matches', async () => {
  await fill('a:multi:', 30)
  const cursorOf = async (pattern: string) => String(((await redis('SCAN', '0', 'MATCH', pattern)) as Buffer[])[0])
  expect(await cursorOf('a:multi:*nobody')).not.toBe('0')
  expect(await cursorOf('a:multi:nobody*')).toBe('0')
})

test('DBSIZE does not share a count that began before a write of its client', async () => {
  const { server, port } = cluster.node(1)
  const [first, second] = [await RespClient.connect(port), await RespClient.connect(port)]
  const { bucketPages } = server.clusterParts!
  const next = bucketPages.next.bind(bucketPages)
  let later: Promise<unknown> | undefined
  // By then, the first count has all strong keys.
  vi.spyOn(bucketPages, 'next').mockImplementationOnce(async (...given) => {
    await second.call('SET', 'k', '1')
    later = second.call('DBSIZE')
    await redis('GET', 'k')
    return next(...given)
  })
  expect([await first.call('DBSIZE'), await later]).toEqual([':0\r\n', ':1\r\n'])
  first.close()
  second.close()
})

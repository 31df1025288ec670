import { connect } from '@caskade/client'
import { expect, onTestFinished } from 'vitest'
import type { Node } from '../node.js'
import { createTestCluster, type TestClusterOptions } from '../test-cluster/index.js'
import { bucketClient } from './bucket-client.js'
import { caskade } from './caskade-process.js'
import { redisClient } from './redis-client.js'
import { testNode } from './test-node.js'

/** Returns the clients of a node. `run` takes a command line without `caskade`, and returns its output if it succeeds. */
export async function clientsOf(server: Node) {
  const http = bucketClient({ server })
  const attempt = (line: string, input = '') => caskade([...line.split(' '), '--url', http.url], { input })
  async function run(line: string, input?: string): Promise<string> {
    const { code, out, err } = await attempt(line, input)
    expect(code, `${line}: ${err}`).toBe(0)
    return out
  }
  return { server, http, redis: await redisClient(server), attempt, run }
}

export type Clients = Awaited<ReturnType<typeof clientsOf>>

export async function connectTo({ server }: Clients) {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return client
}

/** Starts a node on a restored directory. */
export async function nodeOn(dataDir: string, config: Parameters<typeof testNode>[0] = {}): Promise<Clients> {
  const all = { dataDir, peerPort: 0, partitions: 4, requestTimeoutMs: 60_000, drainMs: 0, ...config }
  return clientsOf((await testNode(all)).node)
}

export async function emptyCluster({ config, ...options }: TestClusterOptions = {}): Promise<Clients> {
  const cluster = await createTestCluster({
    partitions: 4,
    ...options,
    config: { requestTimeoutMs: 60_000, ...config },
  })
  onTestFinished(() => cluster.close())
  return clientsOf(cluster.node(1).server)
}

/**
 * Starts a cluster that is multi-master as a whole. It has the multi-master bucket `a:` with small quorums, the strong
 * bucket `lock:`, and in that the multi-master bucket `lock:cart:` with siblings.
 */
export async function nestedCluster(options: TestClusterOptions = {}): Promise<Clients> {
  const clients = await emptyCluster({ ...options, defaultBucket: 'multi-master' })
  const buckets = { 'a:': { r: 1, w: 1 }, 'lock:': { kind: 'strong' }, 'lock:cart:': { rule: 'siblings' } }
  for (const [prefix, settings] of Object.entries(buckets))
    expect((await clients.http.create(prefix, settings)).status).toBe(200)
  return clients
}

export const linesOf = (records: readonly object[]): string =>
  records.map((each) => `${JSON.stringify(each)}\n`).join('')

const inDatabase3 = ['0', 'a:0', 'lock:cart:0']
const farFuture = 4_102_444_800_000

/**
 * Stores `count` keys under each of several prefixes, before, in and after each bucket of `nestedCluster`, and some
 * special records. Returns the keys of database 0.
 */
export async function fill({ run, redis }: Clients, count: number, padding = ''): Promise<string[]> {
  const numbered = ['', 'a:', 'lock:', 'lock:cart:', 'lock:z', 'z'].flatMap((prefix) =>
    Array.from({ length: count }, (_, i) => ({ key: `${prefix}${i}`, value: `${i}${padding}` })),
  )
  const records = [
    ...numbered,
    ...['\0binary', '\0z', 'a:', 'lock:', 'lock:cart:'].map((key) => ({ key, value: 'edge' })),
    ...['soon', 'a:soon', 'lock:soon'].map((key) => ({ key, value: 'expiring', expiresAt: farFuture })),
    { key: 'lock:cart:both', value: 'tea', siblings: [{ value: 'tea' }, { value: 'milk' }] },
    { key: 'lock:user:1', value: { city: 'Oslo' } },
    { key: 'lock:queue', type: 'list', members: Array.from({ length: 2000 }, (_, i) => `job ${i}`) },
  ]
  await run('import -', linesOf(records))
  await redis.all('SELECT 3', ...inDatabase3.map((key) => `SET ${key} three`), 'HSET hash a b', 'SELECT 0')
  return records.map(({ key }) => key).sort()
}

/** Reads the keys one by one, so that the result does not depend on listings. */
export async function contentOf({ redis, http }: Clients, keys: readonly string[]) {
  const siblings: { value: unknown }[] | undefined = (await http.get('lock:cart:both')).body.siblings
  return {
    records: await redis.all(...keys.flatMap((key) => [`GET ${key}`, `PEXPIRETIME ${key}`]), 'DBSIZE'),
    queue: await redis.last('LRANGE lock:queue 0 -1'),
    siblings: siblings?.map(({ value }) => value),
    database3: await redis.all('SELECT 3', `MGET ${inDatabase3.join(' ')}`, 'HGETALL hash', 'DBSIZE', 'SELECT 0'),
    buckets: (await http.ask('GET', '/api/v1/buckets')).body,
  }
}

import { join } from 'node:path'
import { backup, restore } from '@caskade/backup'
import { damagedCollections, openStore, pageKeys, storedCollection } from '@caskade/engine'
import { ciCases } from '@caskade/engine/testing'
import type { Node } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { Redis, type RedisOptions } from 'ioredis'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const pollOptions = { timeout: 60_000, interval: 20 }
const timeout = 180_000
const elementsOf = (count: number, bytes: number) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(bytes, '.'))
const pagesOf = ({ store }: Node) => [...store.scan({ ...pageKeys, keysOnly: true })].length

/** A command that uses more than 100 pages is large. */
async function threeNodes() {
  vi.stubEnv('CASKADE_TEST_LEADER_PAGES', '100')
  const config = { requestTimeoutMs: 30_000, clusterSecret: { secrets: ['a-secret-of-only-the-nodes-of-this-test'] } }
  const cluster = await createTestCluster({ nodes: 3, partitions: 16, config })
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    await cluster.close()
  })
  const connect = ({ server }: { server: Node }, options: RedisOptions = {}) => {
    const redis = new Redis(server.resp.port, '127.0.0.1', { retryStrategy: () => null, ...options })
    onTestFinished(() => redis.disconnect())
    return redis.on('error', () => {})
  }
  const largeCount = async ({ url }: { url: string }) =>
    Number(/^caskade_resp_large_commands_total (\d+)/m.exec(await (await fetch(`${url}/metrics`)).text())![1])
  return { cluster, connect, largeCount }
}

test('large commands keep their places in a pipeline, at each node', { timeout }, async () => {
  const { cluster, connect, largeCount } = await threeNodes()
  const elements = elementsOf(200, 600)
  for (const node of cluster.nodes) {
    const redis = connect(node)
    const [commands, wanted]: [string[][], unknown[]] = [[], []]
    const add = (reply: unknown, name: string, ...rest: string[]) => {
      for (const key of ['a', 'b']) commands.push([name, key, ...rest]) && wanted.push([null, reply])
    }
    add(1, 'rpush', 'first')
    add(201, 'rpush', ...elements)
    add('first', 'lpop')
    add(elements, 'lrange', '0', '-1')
    add(201, 'rpush', 'last')
    add([...elements, 'last'], 'lpop', '1000')
    add(0, 'exists')
    expect(await redis.pipeline(commands).exec()).toEqual(wanted)
    expect(await largeCount(node)).toBeGreaterThanOrEqual(4)
  }
})

test('a large script or EXEC has messages, notifications, databases, rights and WATCH', { timeout }, async () => {
  const { cluster, connect, largeCount } = await threeNodes()
  const [redis, listener] = [connect(cluster.node(1)), connect(cluster.node(1))]
  await redis.rpush('list', ...elementsOf(200, 600))
  const heard: string[] = []
  listener.on('message', (channel, message) => heard.push(`${channel} ${message}`))
  await listener.subscribe('news', '__keyevent@1__:set')
  await redis.config('SET', 'notify-keyspace-events', 'E$')
  const read = "local all = redis.call('lrange', KEYS[1], 0, -1)"
  const sha = await redis.script(
    'LOAD',
    `${read} redis.call('select', 1) redis.call('set', 'count', #all)
    return { redis.call('publish', 'news', #all), redis.call('echo', 'hello'), #redis.call('time') }`,
  )
  expect(await redis.evalsha(sha as string, 1, 'list')).toEqual([1, 'hello', 2])
  await expect.poll(() => heard, pollOptions).toEqual(['__keyevent@1__:set count', 'news 200'])
  expect(await connect(cluster.node(2), { db: 1 }).get('count')).toBe('200')

  await redis.acl('SETUSER', 'app', 'on', '>a long password', '+@all', '~list')
  const app = connect(cluster.node(1), { username: 'app', password: 'a long password' })
  await expect(app.eval(`${read} return redis.call('get', 'other')`, 1, 'list')).rejects.toThrow('NOPERM')
  expect(JSON.stringify(await redis.acl('LOG'))).toContain('"other"')

  await redis.watch('list', 'missing')
  expect(await redis.multi().copy('list', 'copy').llen('copy').del('copy').exec()).toEqual([
    [null, 1],
    [null, 200],
    [null, 1],
  ])
  expect(await largeCount(cluster.node(1))).toBeGreaterThanOrEqual(4)
})

test('SCRIPT KILL and the time limit end a large script, which has written nothing', { timeout }, async () => {
  const { cluster, connect } = await threeNodes()
  const [redis, other] = [connect(cluster.node(1)), connect(cluster.node(2))]
  await redis.rpush('list', ...elementsOf(200, 600))
  await redis.config('SET', 'script-timeout-ms', '60000')
  const endless = "redis.call('lpop', KEYS[1], 150) while true do end"
  const running = redis.eval(endless, 1, 'list').catch(String)
  await vi.waitFor(() => other.script('KILL'), pollOptions)
  expect(await running).toContain('Script killed by user')
  await redis.config('SET', 'script-timeout-ms', '400')
  await expect(redis.eval(endless, 1, 'list')).rejects.toThrow('did not finish within 400 ms')
  expect(await redis.lrange('list', 0, -1)).toHaveLength(200)
})

test('a backup and the change stream have each large command whole', { timeout }, async () => {
  const { cluster, connect } = await threeNodes()
  const redis = connect(cluster.node(1))
  using directory = new TemporaryDirectory()
  await using db = await open(`caskade://127.0.0.1:${cluster.node(2).server.resp.port}`)
  const { newest: since } = (await db.history(true)) as { newest: string }
  const [target, restored] = [join(directory.path, 'target'), join(directory.path, 'restored')]
  const stop = new AbortController()
  const events: string[] = []
  const onEvent = ({ type }: { type: string }) => void events.push(type)
  const running = backup(db, target, { encryption: false, pieceEveryMs: 50, signal: stop.signal, onEvent })
  try {
    await vi.waitUntil(() => events.includes('base'), pollOptions)
    await redis.rpush('a', ...elementsOf(200, 600))
    // Too long for one commit, so the list gets a new id.
    await redis.rpush('a', ...elementsOf(130, 100_000))
    await redis.rename('a', 'b')
    const at = new Date(Date.now() + 5)
    await vi.waitFor(() => restore(target, restored, { at }), { ...pollOptions, interval: 500 })
  } finally {
    stop.abort()
    await running.catch(() => {})
  }
  await using store = await openStore(restored)
  const key = Buffer.from('b')
  expect([storedCollection(store, key, store.borrow(key, 0, 1)!)!.size, ...damagedCollections(store)]).toEqual([330])
  const changes: string[] = []
  for await (const change of db.watch({ since }))
    if ('key' in change && changes.push(`${change.key} ${change.type === 'put'}`) === 4) break
  expect(changes.sort()).toEqual(['a false', 'a true', 'a true', 'b true'])
})

test.each(ciCases(['the node that was asked', 'the leader of the target'], 0, 1))(
  'if %s is killed while pages are written, a RENAME is whole or absent, and no page stays behind',
  { timeout },
  async (whom) => {
    const { cluster, connect } = await threeNodes()
    const leader = cluster.leaderOf('to')
    const [asked, third] = cluster.nodes.filter((node) => node !== leader)
    const elements = elementsOf(200, 100_000)
    const redis = connect(third!)
    await redis.rpush('from', ...elements)
    await vi.waitUntil(() => third!.server.store.getSync(Buffer.from('from')), pollOptions)
    const ofOne = pagesOf(third!.server)
    const renamed = connect(asked!).rename('from', 'to').catch(String)
    await vi.waitUntil(() => pagesOf(third!.server) > ofOne, { ...pollOptions, interval: 1 })
    await cluster.kill(whom.endsWith('asked') ? asked! : leader)
    const reply = await renamed
    const [from, to] = await vi.waitFor(() => Promise.all([redis.llen('from'), redis.llen('to')]), pollOptions)
    expect([from + to, from * to]).toEqual([200, 0])
    expect(reply === 'OK' ? to : 200).toBe(200)
    expect((await redis.lrange(to > 0 ? 'to' : 'from', 0, -1)).join() === elements.join()).toBe(true)
    await third!.server.collectPages()
    await expect.poll(() => pagesOf(third!.server), pollOptions).toBe(ofOne)
  },
)

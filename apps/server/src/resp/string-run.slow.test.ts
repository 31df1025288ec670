import { rounds, SeededRandom } from '@caskade/engine/testing'
import { encodeCommand } from '@caskade/loadgen/testing'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../node.js'
import { ReplyWriter } from '../redis/reply-writer.js'
import { createTestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { redisClient } from '../testing/redis-client.js'
import { simulateRespClock } from '../testing/simulated-resp-clock.js'
import { testNode } from '../testing/test-node.js'
import { RespConnection } from './resp-connection.js'
import { StringRun } from './string-run.js'

afterEach(() => vi.restoreAllMocks())

/** Small memtables make flushes and compactions frequent. */
const config = { memtableBytes: 64 << 10, requestTimeoutMs: 60_000 }
const seeds = Array.from({ length: rounds(8, 1) }, (_, i) => i + 1)

function randomPipelines(random: SeededRandom) {
  const key = () => {
    const n = random.between(0, random.chance(0.75) ? 300 : 3000)
    return `${'k'.repeat(n % 7 === 0 ? n % 600 : n % 5)}:${n}`
  }
  const value = () =>
    random.chance(0.02)
      ? ''
      : random.between(0, 1e9) + ' a field that repeats'.repeat(random.pick([0, 1, 4, 4, 24, 60]))
  const others = [
    () => ['DEL', key()],
    () => ['APPEND', key(), 'x'],
    () => ['SET', key(), value(), 'EX', '5000'],
    () => ['SET', key(), value(), 'PXAT', '1'],
    () => ['SET', key(), value(), random.pick(['NX', 'XX', 'GET', 'EX', 'KEEPTTL'])],
    () => ['SETEX', key(), random.pick(['5000', '0']), value()],
    () => ['PSETEX', key(), '5000000', value()],
    () => ['HSET', key(), 'f', 'v'],
    () => ['MGET', key(), key(), key()],
    () => random.pick([['GET'], ['GET', key(), 'more'], ['SET', key()], ['GET', ''], ['SET', '', 'v'], ['GET', '\0a']]),
    () => ['SELECT', random.pick(['0', '0', '0', '1'])],
    () => ['AUTH', random.pick(['default', 'default', 'some']), 'secret'],
  ]
  return (writes: number, other: number) =>
    Array.from({ length: random.pick([1, 2, 16, 16, 70, 200]) }, () => {
      if (random.chance(other)) return random.pick(others)()
      return random.chance(writes)
        ? [random.pick(['SET', 'set']), key(), value()]
        : [random.pick(['GET', 'gEt']), key()]
    })
}

async function respNodeOf(client: Awaited<ReturnType<typeof redisClient>>) {
  using stats = vi.spyOn(RespConnection.prototype, 'stats')
  await client.last('CLIENT INFO')
  return (stats.mock.contexts[0] as RespConnection).session.node
}

/** Makes a node, by default a new standalone one, look up and dispatch each command by itself. */
async function referenceNode(given?: Node) {
  const node = given ?? (await testNode()).node
  node.store.prefetch = () => {}
  const { traffic } = await respNodeOf(await redisClient(node))
  traffic.isWatched = true
  return node
}

/** Sends the same random pipelines to `node` and to a reference, and compares all replies. Returns their statistics. */
async function compareWithReference(node: Node, seed: number, reference?: Node) {
  const random = new SeededRandom(seed)
  const pipeline = randomPipelines(random)
  const clients = await Promise.all([node, await referenceNode(reference)].map(redisClient))
  const exchange = async (commands: string[][]) => {
    const bytes = Buffer.concat(commands.map(encodeCommand))
    const cut = random.between(0, bytes.length)
    const [own, expected] = await Promise.all(
      clients.map(async ({ raw }) => {
        raw.send(bytes.subarray(0, cut))
        await new Promise(setImmediate)
        raw.send(bytes.subarray(cut))
        return raw.replies(commands.length)
      }),
    )
    expect([own!.length, expected!.length]).toEqual([commands.length, commands.length])
    const at = own!.findIndex((reply, i) => reply !== expected![i])
    expect(own![at], commands[at]?.join(' ')).toBe(expected![at])
  }
  await exchange([
    ['ACL', 'SETUSER', 'some', 'on', '>secret', '~k*', '%R~:*', '+@all'],
    ['CONFIG', 'RESETSTAT'],
  ])
  for (const [writes, other] of [
    [0.9, 0],
    [0.3, 0.1],
    [0, 0],
    [0, 0],
    [0.02, 0.01],
    [0.3, 0.02],
    [0, 0],
    [0.3, 0.1],
  ] as const) {
    await exchange([['SELECT', '0']])
    for (let i = 0; i < 120; i++) await exchange(pipeline(writes, other))
    if (writes === 0.02) await exchange([['SELECT', '1'], ['FLUSHDB'], ...pipeline(0, 0)])
  }
  const pattern = /cmdstat_p?[gs]et(?:ex)?:calls=\d+|(?:rejected|failed)_calls=\d+|errorstat_\S+|keyspace_\w+:\d+/g
  return Promise.all(clients.map(async ({ last }) => (await last('INFO commandstats errorstats stats')).match(pattern)))
}

test.each(seeds)(
  'random pipelines get the same replies and statistics with and without runs, seed %i',
  async (seed) => {
    const { node } = await testNode(config)
    const direct = vi.spyOn(ReplyWriter.prototype, 'bulkFound')
    const [own, expected] = await compareWithReference(node, seed)
    expect(own).toEqual(expected)
    expect(direct.mock.calls.length).toBeGreaterThan(3000)
    const { details } = node.store.stats()
    expect(Math.min(details['lsm.flushes']!, 10 * details['lsm.compactions']!)).toBeGreaterThan(20)
    expect(details['lsm.rowCache.hits']).toBeGreaterThan(1000)
  },
)

test.each(seeds)('random pipelines get the same replies from leaders, seed %i', async (seed) => {
  const cluster = await createTestCluster({
    nodes: 3,
    partitions: 4,
    config: { ...config, clusterSecret: { secrets: ['a secret that only the nodes know'] } },
  })
  onTestFinished(() => cluster.close())
  const { server } = cluster.leaderOf('a')
  const direct = vi.spyOn(ReplyWriter.prototype, 'bulkFound')
  const puts = vi.spyOn(server.partitions!, 'putHere')
  await compareWithReference(server, seed)
  expect(direct.mock.calls.length).toBeGreaterThan(300)
  expect(puts.mock.results.filter(({ value }) => value === 'ran').length).toBeGreaterThan(300)
})

test.each(seeds)('random pipelines get the same replies in a multi-master bucket, seed %i', async (seed) => {
  const clusterSecret = { secrets: ['a secret that only the nodes know'] }
  const [own, reference] = await Promise.all(
    [3, 1].map(async (nodes) => {
      const options = { nodes, partitions: 4, defaultBucket: 'multi-master' } as const
      const cluster = await createTestCluster({ ...options, config: { ...config, clusterSecret } })
      onTestFinished(() => cluster.close())
      return cluster.leaderOf('a').server
    }),
  )
  const direct = vi.spyOn(StringRun.prototype, 'submitToBucket')
  await compareWithReference(own!, seed, reference)
  expect(direct.mock.results.filter(({ value }) => value).length).toBeGreaterThan(3000)
})

/** Returns a client whose GETs and SETs under `sib:` are served in runs. */
async function bucketRuns() {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config })
  onTestFinished(() => cluster.close())
  const node = cluster.leaderOf('a')
  const { server } = node
  const http = bucketClient(node)
  expect((await http.create('sib:', { rule: 'siblings' })).status).toBe(200)
  const client = await redisClient(server)
  const direct = vi.spyOn(StringRun.prototype, 'submitToBucket')
  const directCount = () => direct.mock.results.filter(({ value }) => value).length
  await vi.waitFor(async () => {
    direct.mockClear()
    expect([await client.all('SET sib:a 1', 'SET sib:b 2'), directCount()]).toEqual([['+OK', '+OK'], 2])
  }, 60_000)
  direct.mockClear()
  return { server, http, client, directCount }
}

test('a bucket run counts its GETs, hits and misses, and replies to a refused SET in its place', async () => {
  const { client, directCount } = await bucketRuns()
  await client.last('CONFIG RESETSTAT')
  const refusal = expect.stringMatching(/^-ERR invalid expire time/)
  const replies = await client.all('GET sib:a', 'SET sib:c 3 EX 0', 'GET sib:none', 'GET sib:b')
  expect([replies, directCount()]).toEqual([['1', refusal, '$-1', '2'], 4])
  expect(await client.all('SET sib:c 3 EX 0', 'GET sib:a')).toEqual([refusal, '1'])
  expect(await client.last('INFO stats')).toMatch(/keyspace_hits:3\s+keyspace_misses:1\s/)
  expect(await client.last('INFO commandstats')).toMatch(/cmdstat_get:calls=4,/)
})

test('a SET of a bucket run replaces all siblings, and a long value comes back whole', async () => {
  const { http, client, directCount } = await bucketRuns()
  await http.set('sib:a', 'concurrent')
  expect((await http.ask('GET', '/api/v1/kv/sib:a')).body.siblings).toHaveLength(2)
  const long = 'x'.repeat(200_000)
  expect(await client.all('SET sib:a 3', 'GET sib:b')).toEqual(['+OK', '2'])
  expect(directCount()).toBe(2)
  expect((await http.ask('GET', '/api/v1/kv/sib:a')).body.siblings).toBeUndefined()
  await client.last(`SET sib:b ${long}`)
  expect(await client.all('GET sib:b', 'GET sib:a')).toEqual([long, '3'])
})

test('a failed request of a bucket run gets its error in place of the held reply, and the others succeed', async () => {
  const { server, client, directCount } = await bucketRuns()
  const { requests } = server.clusterParts!.localMember.node
  const submit = requests.submit.bind(requests)
  const codes = { 'sib:a': 'CASKADE_UNAVAILABLE', 'sib:c': 'CASKADE_UNCERTAIN' } as const
  vi.spyOn(requests, 'submit').mockImplementation((request, done) => {
    const code = 'key' in request ? codes[Buffer.from(request.key).toString() as keyof typeof codes] : undefined
    submit(request, (result) => done(code === undefined ? result : { status: 'error', code, message: 'no quorum' }))
  })
  const replies = await client.all('GET sib:a', 'GET sib:b', 'SET sib:c 3', 'SET sib:d 4')
  expect(replies).toEqual([expect.stringMatching(/^-TRYAGAIN /), '2', expect.stringMatching(/^-UNCERTAIN /), '+OK'])
  expect(directCount()).toBe(4)
})

test('a leader runs the GETs that it may answer, by its own time, and leaves the keys of others', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const { server } = cluster.leaderOf('a')
  expect((await bucketClient({ server }).create('lww:')).status).toBe(200)
  await cluster.ready()
  const other = ['b', 'c', 'd', 'e', 'f', 'g', 'h'].find((key) => cluster.leaderOf(key).server !== server)!
  await (await redisClient(server)).all('SET a 1', 'SET {a}brief 2 EX 1000', 'SET lww:{a} 3', `SET ${other} 4`)
  const client = await redisClient(server)
  const runs = vi.spyOn(StringRun.prototype, 'readAtLeader')
  const prefetch = vi.spyOn(server.store, 'prefetch')
  const gets = ['GET a', 'GET {a}absent', 'GET {a}brief', 'GET lww:{a}', `GET ${other}`]
  // A new connection does not know yet that it uses a bucket.
  expect(await client.all(...gets)).toEqual(['1', '$-1', '2', '3', '4'])
  // A transaction in flight holds back the reads after it.
  await client.last('SET a 0')
  expect(await client.all(`MSET a 1 ${other} 4`, 'GET a', 'GET a')).toEqual(['+OK', '1', '1'])
  const strong = server.partitions!.node.strong!
  const readNow = strong.readNow.bind(strong)
  vi.spyOn(strong, 'readNow').mockImplementation((...args) => {
    const view = readNow(...args)
    return view && Object.assign(view, { nowMs: view.nowMs + 1_000_000 })
  })
  // Retry, because the leader's leases may expire briefly on a busy machine.
  await vi.waitFor(async () => {
    runs.mockClear()
    prefetch.mockClear()
    expect(await client.all(...gets)).toEqual(['1', '$-1', '$-1', '3', '4'])
    expect([runs.mock.results[0]!.value, prefetch.mock.calls[0]![2]]).toEqual([3, 3])
  }, 30_000)
})

async function standalone() {
  const { node } = await testNode()
  const [client, other] = [await redisClient(node), await redisClient(node)]
  await client.all('SET a 1', 'SET b 2', 'CONFIG RESETSTAT')
  await node.store.flush()
  return { node, client, other }
}

test('an index is built in a worker thread, and the metrics show it and the hits of the row cache', async () => {
  const { node, client } = await standalone()
  // A long value is not cached, so its reads reach the table.
  const long = 'x'.repeat(2000)
  await client.last(`SET long ${long}`)
  await node.store.flush()
  await vi.waitFor(async () => {
    expect(new Set(await client.all(...Array(1000).fill(['GET a', 'GET long']).flat()))).toEqual(new Set(['1', long]))
    const metrics = await (await fetch(`http://127.0.0.1:${node.http.port}/metrics`)).text()
    for (const name of ['row_cache_hits', 'row_cache_misses', 'row_cache_bytes', 'hash_index_bytes', 'reads_tables'])
      expect(metrics).toMatch(new RegExp(`^caskade_store_lsm_${name} [1-9]`, 'm'))
  }, 60_000)
})

test.each([
  ['in another database', ['SELECT 3']],
  ['for a restricted user', ['ACL SETUSER some on nopass ~a +get +set +setex', 'AUTH some x']],
])('commands with an expiry run together %s', async (_, setup) => {
  const { client } = await standalone()
  await client.all(...setup)
  const run = vi.spyOn(StringRun.prototype, 'run')
  expect(await client.all('SET a 3 EX 100', 'GET a', 'SETEX a 100 4', 'GET a', 'GET a')).toEqual([
    '+OK',
    '3',
    '+OK',
    '4',
    '4',
  ])
  expect(run.mock.results.map(({ value }) => value)).toEqual([5])
})

test('a run is counted command by command', async () => {
  const { node, client, other } = await standalone()
  await client.last('CLIENT SETNAME runner')
  await client.all('GET a', 'GET b', 'GET c', 'SET c 3', 'SET c 3 EX 0', 'GET c')
  expect(await other.last('CLIENT LIST')).toMatch(/name=runner .*?cmd=get /)
  const info = await other.last('INFO all')
  for (const line of [
    /cmdstat_get:calls=4,/,
    /cmdstat_set:calls=2,\S*failed_calls=1/,
    /keyspace_hits:3/,
    /keyspace_misses:1/,
  ])
    expect(info).toMatch(line)
  expect(info).toContain('total_commands_processed:9')
  const metrics = await (await fetch(`http://127.0.0.1:${node.http.port}/metrics`)).text()
  expect(metrics).toMatch(/^caskade_resp_command_duration_seconds_count\{command="get"\} 4$/m)
})

test('the slow log names the slow SET and the slow GET of a run', async () => {
  const { node, client, other } = await standalone()
  const clock = await simulateRespClock(other.raw)
  const { putFrom } = node.store
  vi.spyOn(node.store, 'putFrom').mockImplementation((...args) => {
    if (args[0][args[1]] === 'y'.charCodeAt(0)) clock.work(30)
    return putFrom.apply(node.store, args)
  })
  vi.spyOn(ReplyWriter.prototype, 'null').mockImplementationOnce(function (this: ReplyWriter) {
    clock.work(20)
    this.null()
  })
  await other.last('SLOWLOG RESET')
  await client.all('GET a', 'SET x 1', 'SET y 1', 'SET z 1', 'GET b', 'GET absent')
  expect(await other.last('SLOWLOG GET')).toMatch(
    /^\*2 .* :(?:20000|19999) \*2 GET absent .* :(?:30000|29999) \*3 SET y 1 /,
  )
})

type Clients = Awaited<ReturnType<typeof standalone>>
const features: Record<string, (clients: Clients) => Promise<unknown>> = {
  async MONITOR({ client, other }) {
    await other.last('MONITOR')
    await client.all('GET a', 'SET b 3')
    expect((await other.read(2)).join()).toMatch(/"GET" "a".*"SET" "b" "3"/)
  },
  async 'keyspace notifications'({ client, other }) {
    await other.all('CONFIG SET notify-keyspace-events Em', 'SUBSCRIBE __keyevent@0__:keymiss')
    await client.all('GET a', 'GET c')
    expect(await other.read(1)).toEqual(['*3 message __keyevent@0__:keymiss c'])
  },
  async 'client tracking'({ client, other }) {
    await client.all('HELLO 3', 'CLIENT TRACKING ON')
    await client.all('GET a', 'GET b')
    await other.all('SET c 3', 'SET b 3')
    expect(await client.read(1)).toEqual(['>2 invalidate *1 b'])
  },
  async MULTI({ client }) {
    expect(await client.all('MULTI', 'GET a', 'SET a 2', 'DISCARD', 'GET a')).toEqual([
      '+OK',
      '+QUEUED',
      '+QUEUED',
      '+OK',
      '1',
    ])
  },
  async 'CLIENT REPLY'({ client }) {
    client.raw.send(Buffer.from('CLIENT REPLY SKIP\r\nGET a\r\nGET b\r\nPING\r\n'))
    expect(await client.read(2)).toEqual(['2', '+PONG'])
  },
  async 'a subscription'({ client }) {
    expect(await client.last('SUBSCRIBE news', 'GET a', 'GET b')).toMatch(/^-ERR Can't execute 'get'/)
  },
  async 'a blocked client'({ client, other }) {
    await other.last('XGROUP CREATE s g $ MKSTREAM')
    const blocked = other.last('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
    await vi.waitFor(async () => expect(await client.last('INFO clients')).toContain('blocked_clients:1'), 30_000)
    await client.all('GET a', 'SET s 1')
    expect(await blocked).toMatch(/^-/)
  },
  async 'a low slow log threshold'({ client, other }) {
    await other.all('CONFIG SET slowlog-log-slower-than 0', 'SLOWLOG RESET')
    await client.all('GET a', 'GET b')
    expect(await other.last('SLOWLOG GET')).toMatch(/GET b .*GET a /)
  },
  async 'the live view of the admin page'({ client }) {
    const { traffic } = await respNodeOf(client)
    traffic.isWatched = true
    const sampled = vi.spyOn(traffic, 'shouldSample')
    await client.all('GET a', 'GET b')
    expect(sampled).toHaveBeenCalledTimes(2)
  },
  async 'a password'() {
    const stranger = await redisClient((await testNode({ password: 'secret' })).node)
    expect(await stranger.all('GET a', 'GET b')).toEqual(Array(2).fill('-NOAUTH Authentication required.'))
  },
  async 'read tracking for eviction'({ client, node }) {
    const onRead = vi.fn()
    node.store.onRead = onRead
    await client.all('GET a', 'GET b')
    expect(onRead).toHaveBeenCalledTimes(2)
  },
}

test.each(Object.keys(features))('%s sees each command of a pipeline', async (name) => {
  await features[name]!(await standalone())
})

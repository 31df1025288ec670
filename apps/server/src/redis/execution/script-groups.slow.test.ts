import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { encodeCommand } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ReplyLanes } from '../../routing/strong/reply-lanes.js'
import { createTestCluster, type TestClusterOptions } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { startRespServer } from '../../testing/resp-server-start.js'
import { simulateRespClock } from '../../testing/simulated-resp-clock.js'
import { Scripts } from '../scripts/scripts.js'
import { InFlightScripts } from './in-flight-scripts.js'
import { PipelineGroup } from './pipeline-group.js'

const pollOptions = { timeout: 60_000, interval: 10 }

/** The scripts have no blanks, because `redisClient` splits commands at those. */
const sources = {
  call: 'return(redis.call(unpack(ARGV)))',
  push: "redis.call('publish','news',ARGV[1]);return(redis.call('rpush',KEYS[1],ARGV[1]))",
  fails: "redis.call('rpush',KEYS[1],'kept');error('no')",
  undone: "redis.call('rpush',KEYS[1],'undone');redis.call('set','',1)",
  endless: "redis.call('rpush',KEYS[1],'undone');repeat\nuntil(false)",
  long: "redis.call('rpush',KEYS[1],'long');return(('x'):rep(ARGV[1]))",
}
const script = (name: keyof typeof sources, rest = ''): string => `EVAL ${sources[name]} 1 {a}list ${rest}`.trim()
const pushes = (...values: (string | number)[]): string[] => values.map((value) => script('push', `${value}`))
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)
const counts = (count: number): string[] => upTo(count).map((each) => `:${each}`)
const codes = (replies: string[]): string[] => replies.map((reply) => reply.split(' ')[0]!.slice(0, 10))

async function start(nodes: number, { config, ...options }: TestClusterOptions = {}) {
  const cluster = await createTestCluster({
    nodes,
    partitions: 4,
    ...options,
    config: { requestTimeoutMs: 60_000, ...config },
  })
  onTestFinished(() => cluster.close())
  if (options.defaultBucket !== undefined)
    expect((await bucketClient(cluster.node(1)).create('{a}', { kind: 'strong' })).status).toBe(200)
  await cluster.ready()
  const leader = nodes === 1 ? cluster.node(1) : cluster.leaderOf('{a}list')
  const client = await redisClient(leader.server)
  const clock = await simulateRespClock(client.raw)
  // A connection sends only a few commands at a time until it knows how long their replies are.
  await client.all(...Object.values(sources).map((source) => `SCRIPT LOAD ${source}`), 'DEL {a}list')
  const groups: number[] = []
  const { account } = PipelineGroup.prototype
  vi.spyOn(PipelineGroup.prototype, 'account').mockImplementation(function (this: PipelineGroup, session) {
    groups.push(this.count)
    account.call(this, session)
  })
  onTestFinished(() => void vi.restoreAllMocks())
  return { cluster, leader, client, clock, groups, list: () => client.last('LRANGE {a}list 0 -1') }
}

describe.each([1, 3])('with %i nodes', (nodes) => {
  test('scripts write the collection that they share once, and see what earlier ones have written', async () => {
    const { leader, client, groups } = await start(nodes)
    await client.last(`RPUSH {a}list ${'x'.repeat(1100)} y`)
    const pageWrites = async (): Promise<number> =>
      Number(
        /^caskade_collection_page_writes_total (.*)/m.exec(await (await fetch(`${leader.url}/metrics`)).text())![1],
      )
    const before = await pageWrites()
    const commands = upTo(8).flatMap((i) => [`RPUSH {a}list ${i}`, `HSET {a}job${i} f ${i}`, `HGET {a}job${i - 1} f`])
    expect(await client.all(...commands.map((command) => script('call', command)))).toEqual(
      upTo(8).flatMap((i) => [`:${i + 2}`, ':1', i === 1 ? '$-1' : `${i - 1}`]),
    )
    // The list is written whenever two scripts in a row have not used it.
    expect([groups.splice(0), (await pageWrites()) - before]).toEqual([[24], 8])
    await client.all(...upTo(8).flatMap((i) => [script('push', `${i}`), script('call', `HSET {a}job${i} g 1`)]))
    expect([groups, (await pageWrites()) - before]).toEqual([[16], 9])
    expect(await client.last('INFO commandstats')).toMatch(/cmdstat_eval:calls=40,/)
  })

  test('an error reply keeps the group, and a rollback concerns only its script', async () => {
    const { leader, client, groups, list } = await start(nodes)
    const subscriber = await redisClient(leader.server)
    await subscriber.last('SUBSCRIBE news')
    expect(codes(await client.all(...pushes('a'), script('fails'), ...pushes('b')))).toEqual([':1', '-ERR', ':3'])
    expect(codes(await client.all(...pushes('c'), script('undone'), ...pushes('d')))).toEqual([':4', '-ERR', ':5'])
    expect([groups, await list()]).toEqual([[3], '*5 a kept b c d'])
    await client.last('PUBLISH news end')
    expect((await subscriber.read(5)).map((message) => message.split(' ')[3])).toEqual(['a', 'b', 'c', 'd', 'end'])
  })

  test('a group ends after 2 ms, and at 64 KiB of replies', async () => {
    const { client, clock, groups } = await start(nodes)
    await client.all(...upTo(6).map(() => script('long', '30000')))
    expect(groups.splice(0)).toEqual([3, 3])
    const { evaluate } = Scripts.prototype
    vi.spyOn(Scripts.prototype, 'evaluate').mockImplementation(function (this: Scripts, ...all) {
      clock.work(0.6)
      evaluate.apply(this, all)
    })
    await client.all(...pushes(...upTo(10)))
    expect(groups).toEqual([4, 4, 2])
  })

  test('an endless script among others is stopped at its time limit', async () => {
    const cluster = await createTestCluster({ nodes, partitions: 1, config: { scriptTimeoutMs: 60 } })
    onTestFinished(() => cluster.close())
    const client = await redisClient((nodes === 1 ? cluster.node(1) : cluster.leaderOf('a')).server)
    await client.all(`SCRIPT LOAD ${sources.endless}`, ...pushes('a'))
    const replies = await client.all(script('endless'), ...pushes('b'), 'LRANGE {a}list 0 -1')
    expect(replies).toEqual([expect.stringContaining('did not finish within 60 ms'), ':2', '*2 a b'])
  })

  test('a group ends before what it cannot take, and the next one begins after that', async () => {
    const { client, groups } = await start(nodes)
    await client.all(...upTo(8).map(() => 'GET {a}other'))
    for (const [between, reply] of [
      ['EVAL return(7) 1 {a}list', ':7'],
      [`EVALSHA ${'0'.repeat(40)} 1 {a}list`, '-NOSCRIPT'],
      [`EVAL ${sources.push}`, '-ERR'],
      ['HSET {a}hash f 1', ':1'],
      ['NOSUCHCOMMAND', '-ERR'],
    ] as const) {
      await client.last('DEL {a}list')
      const replies = await client.all(...pushes(1, 2), between, ...pushes(3, 4, 5))
      expect([between, codes(replies), groups.splice(0)]).toEqual([
        between,
        [':1', ':2', reply, ':3', ':4', ':5'],
        [2, 3],
      ])
    }
    await client.all(...pushes(1), 'HSET {a}hash f 1', ...pushes(2))
    // The parser still has the script that ended the last pipeline.
    await client.all('GET {a}other', ...pushes(3))
    expect(groups).toEqual([])
  })

  test('statistics count each script once, with its own time, also if its group is rolled back', async () => {
    const { client, clock, groups } = await start(nodes)
    const { evaluate } = Scripts.prototype
    vi.spyOn(Scripts.prototype, 'evaluate').mockImplementation(function (this: Scripts, ...all) {
      clock.work(0.25)
      evaluate.apply(this, all)
    })
    const reads = [...pushes(1), ...['list', 'list', 'none'].map((key) => script('call', `LLEN {a}${key}`))]
    const counted = async (): Promise<string[]> =>
      (await client.last('INFO stats commandstats')).match(/keyspace_\w+:\d+|cmdstat_eval:calls=\d+/g)!
    await client.all(...reads)
    await client.all(...reads)
    expect(await counted()).toEqual(['keyspace_hits:4', 'keyspace_misses:2', 'cmdstat_eval:calls=8'])
    expect(Number(/cmdstat_eval:calls=8,usec=(\d+)/.exec(await client.last('INFO commandstats'))![1])).toBeCloseTo(
      2000,
      -2,
    )
    await client.all(...reads, script('undone'))
    expect(await counted()).toEqual(['keyspace_hits:6', 'keyspace_misses:3', 'cmdstat_eval:calls=13'])
    expect(groups).toEqual([4, 4])
  })

  test('each script of a group has the database and the permissions of its client', async () => {
    const clusterSecret = { secrets: ['a secret that only the nodes know'] }
    const { leader, client, groups } = await start(nodes, { config: { clusterSecret } })
    expect(await client.last('ACL SETUSER worker on >secret ~{a}* &* +@all -hset')).toBe('+OK')
    const worker = await redisClient(leader.server)
    expect(await worker.all('AUTH worker secret', 'SELECT 2', 'DEL {a}list')).toEqual(['+OK', '+OK', ':0'])
    const replies = await worker.all(...pushes(1), script('call', 'HSET {a}hash f 1'), ...pushes(2))
    expect([replies, groups]).toEqual([[':1', expect.stringMatching(/^-.*(permission|can't run)/), ':2'], [3]])
    expect([await worker.last('LLEN {a}list'), await client.last('LLEN {a}list')]).toEqual([':2', ':0'])
  })

  test('scripts run singly while the history is on', async () => {
    const { leader, client, groups } = await start(nodes)
    expect((await bucketClient(leader).ask('PUT', '/api/v1/history', '{}')).status).toBe(200)
    expect([await client.all(...pushes(1, 2, 3)), groups]).toEqual([counts(3), []])
    await expect.poll(() => client.last('XRANGE __changes__:{a}list - +'), pollOptions).toMatch(/^\*3 /)
  })
})

test('a waiter gets its element before the next script runs', async () => {
  const { leader, client, groups } = await start(1)
  const popped = (await redisClient(leader.server)).last('BLPOP {a}list 0')
  await expect.poll(() => client.last('INFO clients'), pollOptions).toContain('blocked_clients:1')
  const replies = await client.all(script('call', 'LLEN {a}list'), ...pushes('a', 'b', 'c'))
  expect([replies, groups, await popped]).toEqual([[':0', ':1', ':1', ':2'], [2, 2], '*2 {a}list a'])
})

test.each([
  ['a kill', (storage: PowerCutStorage) => storage.processCrashClone()],
  ['a power cut', (storage: PowerCutStorage, seed: number) => storage.crashClone((seed % 3) / 2, seed)],
])('%s at any step leaves whole groups, and all that were answered', async (_, crash) => {
  const storage = new PowerCutStorage({ mapped: false, later: setImmediate })
  const store = await openInline(storage, { durability: 'sync', memtableBytes: 1 << 20 })
  const client = await (await startRespServer({ store })).connect()
  const source = "redis.call('rpush', 'list', ('x'):rep(300)) return redis.call('incr', 'count')"
  await simulateRespClock(client)
  await client.call('SCRIPT', 'LOAD', source)
  const disks: [disk: PowerCutStorage, answered: number][] = []
  for (const answered of [0, 20, 40]) {
    storage.onChange = () => void disks.push([crash(storage, disks.length), answered])
    client.send(Buffer.concat(upTo(20).map(() => encodeCommand(['EVAL', source, '0']))))
    await client.replies(20)
    disks.push([crash(storage, 0), answered + 20])
  }
  storage.onChange = () => {}
  const lengths = new Set<number>()
  for (const [disk, answered] of disks) {
    const after = await (await startRespServer({ store: await openInline(disk) })).connect()
    const reply = await after.call('EVAL', "return #redis.call('lrange', 'list', 0, -1)", '0')
    expect(await after.call('INCRBY', 'count', '0')).toBe(reply)
    expect([answered, answered + 20]).toContain(Number(reply.slice(1)))
    lengths.add(Number(reply.slice(1)))
  }
  expect([...lengths].filter(Boolean).sort()).toEqual([20, 40, 60])
})

test.each<[string, number, TestClusterOptions]>([
  ['on a node alone', 1, {}],
  ['in a cluster', 3, {}],
  ['beside a multi-master default', 3, { defaultBucket: 'multi-master' }],
])('groups are encrypted, and survive a kill of their leader %s', async (_, nodes, options) => {
  const config = { encryption: { keys: [Buffer.alloc(32, 7)] } }
  const { cluster, leader, client, groups } = await start(nodes, { ...options, config })
  const values = upTo(4).map((i) => `secret-value-${i}`)
  const echo = script('call', 'LRANGE {a}list 0 -1')
  const listed = `*4 ${values.join(' ')}`
  expect([await client.all(...pushes(...values), echo), groups]).toEqual([[...counts(4), listed], [5]])
  await cluster.kill(leader)
  const files = readdirSync(join(cluster.directory, `node-${leader.number}`), {
    recursive: true,
    withFileTypes: true,
  }).filter((entry) => entry.isFile())
  expect(files.length).toBeGreaterThan(2)
  expect(files.filter(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes('secret-value'))).toEqual(
    [],
  )
  if (nodes === 1) await cluster.restart(leader)
  await cluster.ready()
  const next = await redisClient(cluster.nodes.find(({ isRunning }) => isRunning)!.server)
  expect(await next.last('LRANGE {a}list 0 -1')).toBe(listed)
})

describe('in a cluster', () => {
  test('groups form in a strong bucket beside a multi-master default', async () => {
    const { client, groups, list } = await start(3, { defaultBucket: 'multi-master' })
    const eventual = `EVAL ${sources.call} 1 {a INCR {a`
    const outside = script('call', 'SET elsewhere{a} 1')
    expect(await client.all(...pushes(1, 2), eventual, ...pushes(3, 4))).toEqual([':1', ':2', ':1', ':3', ':4'])
    expect(codes(await client.all(...pushes(5), outside))).toEqual([':5', '-WRONGBUCK'])
    expect([groups, await list()]).toEqual([[2, 2], '*5 1 2 3 4 5'])
  })

  test('a script that needs another partition keeps its place, and then no longer fails groups', async () => {
    const { client, groups, list } = await start(3)
    const source = "redis.call('incr','{b}');return(redis.call('rpush',KEYS[1],'far'))"
    await client.last(`SCRIPT LOAD ${source}`)
    const commands = [...pushes('a', 'b'), `EVAL ${source} 1 {a}list`, 'GET {b}']
    expect(await client.all(...commands)).toEqual([':1', ':2', ':3', '1'])
    expect(groups).toEqual([])
    expect(await client.all(...commands)).toEqual([':4', ':5', ':6', '2'])
    expect([groups, await list()]).toEqual([[2], '*6 a b far a b far'])
  })

  test('a group waits for a message or a transaction in flight, but not for a script of its partition', async () => {
    const { leader, client, groups } = await start(3)
    const add = vi.spyOn(InFlightScripts.prototype, 'add')
    const reads = script('call', 'LLEN {a}list').replace('EVAL', 'EVAL_RO')
    for (const earlier of ['PUBLISH news a', 'MGET {a} {b}', reads]) await client.all(earlier, ...pushes(1, 2))
    // A script's reply slot is the number of commands in flight ahead of it.
    expect(add.mock.calls.map(([, slot]) => slot)).toEqual([0, 1, 0, 1, 1, 2])
    vi.spyOn(leader.server.partitions!, 'beginHere').mockReturnValueOnce(undefined)
    expect(await client.all(...pushes(1, 2, 3))).toEqual([':7', ':8', ':9'])
    expect(groups).toEqual([2, 2, 2, 2])
  })

  test('a group waits for a script of another partition that may use undeclared keys', async () => {
    const { leader, client, groups } = await start(3)
    const partitionOf = (key: string): number => leader.server.partitions!.of(Buffer.from(key), 0, key.length)
    const add = vi.spyOn(InFlightScripts.prototype, 'add')
    for (const partition of [0, 1, 2, 3].filter((each) => each !== partitionOf('a'))) {
      const key = upTo(99).find((each) => partitionOf(`${each}`) === partition)
      await client.all(`EVAL ${sources.call} 1 ${key} INCR ${key}`, ...pushes(1, 2))
      expect([add.mock.calls.splice(0).map(([, slot]) => slot), groups.splice(0)]).toEqual([[0, 0, 1], [2]])
    }
  })

  test('after a group that its partition does not take, the rest of the pipeline runs singly', async () => {
    const { client, groups, list } = await start(3)
    const { commitGroup } = InFlightScripts.prototype
    vi.spyOn(InFlightScripts.prototype, 'commitGroup').mockImplementationOnce(function (this: InFlightScripts, ...all) {
      all[0].postpone()
      return commitGroup.apply(this, all)
    })
    expect([await client.all(...pushes(1, 2, 3)), groups, await list()]).toEqual([counts(3), [], '*3 1 2 3'])
  })

  test('a group at a leader that is cut off runs once at the next leader, ahead of later commands', async () => {
    const { cluster, leader, client, groups, list } = await start(3)
    cluster.partition(leader, { silent: true })
    const replies = client.all(...pushes(1, 2, 3), 'RPUSH {a}list 4', ...pushes(5, 6))
    const other = await redisClient(cluster.nodes.find((node) => node !== leader)!.server)
    await cluster.ready()
    expect(await other.last('RPUSH {a}list new')).toBe(':1')
    cluster.heal()
    expect(await replies).toEqual(counts(7).slice(1))
    expect([groups, await list()]).toEqual([[3, 2], '*7 new 1 2 3 4 5 6'])
  })

  /** Makes the outcome of the next group uncertain, as when its leader is deposed and gets a snapshot. */
  function loseOutcome({ server }: Awaited<ReturnType<typeof start>>['leader'], isCommitted: boolean): void {
    const { node } = server.partitions!
    const end = node.endGroupHere.bind(node)
    vi.spyOn(node, 'endGroupHere').mockImplementationOnce((asker, slot, ...rest) => {
      const answered = (): void => asker.answered(slot, 'uncertain', new Uint8Array(), 0)
      if (isCommitted) return end({ client: asker.client!, answered }, slot, ...rest)
      setImmediate(answered)
      return 'ran'
    })
  }

  test.each([true, false])(
    'after an uncertain outcome, each script has run once: committed %s',
    async (isCommitted) => {
      const { leader, client, groups, list } = await start(3)
      loseOutcome(leader, isCommitted)
      expect(await client.all(...pushes(1, 2), script('call', 'LLEN {a}list'), ...pushes(3))).toEqual([
        ':1',
        ':2',
        ':2',
        ':3',
      ])
      expect([groups, await list()]).toEqual([[4], '*3 1 2 3'])
    },
  )

  test('an uncertain group without effect runs again, and has written no lane record', async () => {
    const { leader, client, groups } = await start(3)
    await client.last('RPUSH {a}list x')
    const save = vi.spyOn(ReplyLanes.prototype, 'save')
    loseOutcome(leader, true)
    const reads = ['LLEN {a}list', 'LINDEX {a}list 0'].map((command) => script('call', command))
    expect([await client.all(...reads), groups, save.mock.calls.length]).toEqual([[':1', 'x'], [2], 0])
  })

  test('a group that has not run is not sent again after a later command of its partition', async () => {
    const { leader, client, groups, list } = await start(3)
    loseOutcome(leader, false)
    expect(codes(await client.all(...pushes(1, 2), 'RPUSH {a}list 3'))).toEqual(['-TRYAGAIN', '-TRYAGAIN', ':1'])
    expect([groups, await list()]).toEqual([[2], '*1 3'])
  })

  test.each([true, false])('the second of two groups is recovered by itself: committed %s', async (isCommitted) => {
    const { leader, client, groups, list } = await start(3)
    const { node } = leader.server.partitions!
    const end = node.endGroupHere.bind(node)
    const spy = vi.spyOn(node, 'endGroupHere').mockImplementationOnce((...all) => {
      spy.mockRestore()
      loseOutcome(leader, isCommitted)
      return end(...all)
    })
    const replies = await client.all(...upTo(2).map(() => script('long', '40000')), ...pushes(3, 4))
    expect([codes(replies), groups, await list()]).toEqual([
      ['xxxxxxxxxx', 'xxxxxxxxxx', ':3', ':4'],
      [2, 2],
      '*4 long long 3 4',
    ])
  })

  test('a group holds one lane until its last script has ended, whatever becomes of it', async () => {
    const { leader, client } = await start(3)
    const acquire = vi.spyOn(ReplyLanes.prototype, 'acquire')
    const release = vi.spyOn(ReplyLanes.prototype, 'release')
    const lanesOf = async (...commands: string[]): Promise<number> => {
      await client.all(...commands)
      const serials = acquire.mock.results.splice(0).map(({ value }) => value.serial)
      expect(release.mock.calls.splice(0).map(([, { serial }]) => serial)).toEqual(serials)
      return serials.length
    }
    expect(await lanesOf(...pushes(1, 2, 3))).toBe(1)
    expect(await lanesOf(...pushes(1, 2), script('undone'))).toBe(4)
    loseOutcome(leader, true)
    expect(await lanesOf(...pushes(1, 2, 3))).toBe(1)
    loseOutcome(leader, false)
    expect(await lanesOf(...pushes(1, 2, 3))).toBe(4)
  })

  test('a group has scripts of one partition, and forms only at its leader', async () => {
    const { cluster, leader, client, groups } = await start(3)
    const { partitions } = leader.server
    const partitionOf = (key: string): number => partitions!.of(Buffer.from(key), 0, key.length)
    const key = upTo(99).find((each) => partitionOf(`${each}`) !== partitionOf('a'))
    const far = `EVAL ${sources.push} 1 ${key} x`
    expect([await client.all(...pushes(1, 2), far, ...pushes(3)), groups.splice(0)]).toEqual([
      [':1', ':2', ':1', ':3'],
      [2],
    ])
    const other = await redisClient(cluster.nodes.find((node) => node !== leader)!.server)
    expect([await other.all(...pushes(4, 5)), groups]).toEqual([[':4', ':5'], []])
  })

  test('of an uncertain group, only a reply of more than 64 KiB is lost', async () => {
    const { leader, client, groups } = await start(3)
    for (const [bytes, last] of [
      [65_526, 'xxxxxxxxxx'],
      [65_527, '-UNCERTAIN'],
    ]) {
      loseOutcome(leader, true)
      expect(codes(await client.all(script('long', '60000'), script('long', `${bytes}`)))).toEqual(['xxxxxxxxxx', last])
    }
    expect([groups, await client.last('LLEN {a}list')]).toEqual([[2, 2], ':4'])
  })
})

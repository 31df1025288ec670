import { CaskadeError, storedCollection, valueTag } from '@caskade/engine'
import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { encodeCommand, type RespClient, stringsIn } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { connectTo, startRespServer } from '../../testing/resp-server-start.js'
import { simulateRespClock } from '../../testing/simulated-resp-clock.js'

const pollOptions = { timeout: 60_000, interval: 10 }
const filling = Array.from({ length: 21 }, (_, i) => `${i}`.padEnd(100, '.'))
const pushes = (count: number, key = 'list') => Array.from({ length: count }, (_, i) => `RPUSH ${key} ${i}`)

async function pipeline(client: RespClient, ...commands: (string | string[])[]): Promise<string[]> {
  client.send(Buffer.concat(commands.map((each) => encodeCommand(typeof each === 'string' ? each.split(' ') : each))))
  return (await client.replies(commands.length)).map((reply) =>
    reply
      .replace(/\$\d+\r\n/g, '')
      .replaceAll('\r\n', ' ')
      .trim(),
  )
}

async function start(nodes: number) {
  const cluster = await createTestCluster({ nodes, partitions: 1, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const leader = nodes === 1 ? cluster.node(1) : cluster.leaderOf('list')
  const client = await connectTo(leader.port)
  const clock = await simulateRespClock(client)
  await client.call('RPUSH', 'list', ...filling)
  const metric = async (name: string) =>
    Number(
      new RegExp(`^caskade_collection_${name} (.*)`, 'm').exec(await (await fetch(`${leader.url}/metrics`)).text())![1],
    )
  const growthOf = async (name: string, work: () => Promise<unknown>) => {
    const before = await metric(name)
    await work()
    return (await metric(name)) - before
  }
  return { cluster, leader, client, clock, metric, growthOf }
}

describe.each([1, 3])('with %i nodes', (nodes) => {
  test('a pipeline and a script write a page once, and with history on each change is kept', async () => {
    const { leader, client, metric, growthOf } = await start(nodes)
    const both = async () => {
      await pipeline(client, ...pushes(16))
      await client.call(
        'EVAL',
        "for i = 1, 16 do redis.call('rpush', KEYS[1], i) redis.call('incr', 'n') end",
        '1',
        'list',
      )
    }
    expect(await growthOf('page_writes_total', both)).toBe(2)
    await client.call('EXPIRE', 'list', '1000')
    expect(stringsIn(await client.call('LRANGE', 'list', '0', '-1')).length).toBe(53)
    expect(await metric('cache_misses_total')).toBe(0)
    expect(await metric('cache_bytes')).toBeGreaterThan(4000)

    const headers = { 'content-type': 'application/json' }
    expect((await fetch(`${leader.url}/api/v1/history`, { method: 'PUT', headers, body: '{}' })).ok).toBe(true)
    await both()
    await expect.poll(() => client.call('XRANGE', '__changes__:list', '-', '+'), pollOptions).toMatch(/^\*32\r/)
  })

  test('each command of a pipeline has its own reply, and sees those before it', async () => {
    const { client } = await start(nodes)
    await client.call('EXPIRE', 'list', '1000')
    const commands = [
      'RPUSH list a',
      'SADD list a',
      'LTRIM list 1 0',
      'HSET list a 1',
      'HINCRBY list a x',
      'HINCRBY list a 1',
    ]
    const replies = await pipeline(client, ...commands, 'TYPE list', 'TTL list')
    expect(replies.map((reply) => reply.split(' ')[0]).join(' ')).toBe(':22 -WRONGTYPE +OK :1 -ERR :2 +hash :-1')
    expect(await client.call('INFO', 'commandstats')).toMatch(/hincrby:calls=2,.*failed_calls=1/)
  })

  test('WATCH notices a key that a group has created and emptied', async () => {
    const { leader, client } = await start(nodes)
    const watcher = await connectTo(leader.port)
    await watcher.call('WATCH', 'other')
    await pipeline(client, 'RPUSH other a', 'LPOP other')
    expect(await pipeline(watcher, 'MULTI', 'SET a 1', 'EXEC', 'EXISTS other')).toEqual(['+OK', '+QUEUED', '*-1', ':0'])
  })

  test('in a script, other kinds of command see the changes, in each database', async () => {
    const { client } = await start(nodes)
    const source = `local call = redis.call
      call('rpush', 'a', 1) call('select', 1) call('rpush', 'a', 2, 3) call('move', 'a', 2) call('select', 0)
      call('rpush', 'a', 4) call('restore', 'b', 0, call('dump', 'a')) call('hset', 'w1', 'f', 'x')
      return { call('sort', 'b', 'get', 'w*->f'), call('sadd', 'c', 1), call('dbsize') }`
    expect(await pipeline(client, ['EVAL', source, '1', 'a'], 'SELECT 2', 'LLEN a')).toEqual([
      '*3 *2 x $-1 :1 :5',
      '+OK',
      ':2',
    ])
  })

  test('nobody sees the pages of an undone script, also if the head gets its version', async () => {
    const { client } = await start(nodes)
    const undone = [
      'EVAL',
      "redis.call('lset', KEYS[1], 0, 'undone') redis.call('expire', KEYS[1], 99999999999999)",
      '1',
      'list',
    ]
    // A later write can get the same record version as the rolled-back write, in two ways, and the loop covers both. A
    // standalone node numbers its writes consecutively, so its next write reuses the version. A leader gives the same
    // version to all commands within one millisecond.
    for (const between of [[], ['SET a 1']]) {
      const replies = await pipeline(client, undone, ...between, 'EXPIRE list 1000', 'LINDEX list 0')
      expect([replies[0], replies.at(-1)]).toEqual([expect.stringContaining('invalid expire time'), filling[0]])
    }
  })
})

// A connection submits only as many commands together as it expects to finish within an eighth of the request timeout.
// So 16 commands are submitted together only if each is expected to take at most 468.75 ms.
test.each([
  [468, 1],
  [469, 2],
])('after a reply that took %i ms, a leader writes a pipeline of 16 in %i groups', async (replyMs, groups) => {
  const { leader, client, clock, growthOf } = await start(3)
  const partitions = leader.server.partitions!
  const beginHere = partitions.beginHere.bind(partitions)
  vi.spyOn(partitions, 'beginHere').mockImplementationOnce((...all) => {
    clock.work(replyMs)
    return beginHere(...all)
  })
  await client.call('RPUSH', 'list', 'slow')
  expect(await growthOf('page_writes_total', () => pipeline(client, ...pushes(16)))).toBe(groups)
})

test('a waiter gets its element before the next command of a pipeline runs', async () => {
  const { leader, client } = await start(1)
  const popped = pipeline(await connectTo(leader.port), 'BLPOP queue 0')
  await expect.poll(() => client.call('INFO', 'clients'), pollOptions).toContain('blocked_clients:1')
  expect(await pipeline(client, 'LPUSH queue a', 'LPUSH queue b', 'LPOP queue')).toEqual([':1', ':1', 'b'])
  expect(await popped).toEqual(['*2 queue a'])
})

test('if the disk refuses a group, reads and deletions in it still work, and no waiter wakes', async () => {
  const { leader, client } = await start(1)
  await client.call('SADD', 'set', 'a')
  const popped = pipeline(await connectTo(leader.port), 'BLPOP queue 0')
  await expect.poll(() => client.call('INFO', 'clients'), pollOptions).toContain('blocked_clients:1')
  const { store } = leader.server
  const put = store.putFrom.bind(store)
  // The disk fills up after a collection's B-tree page is written, but before its root record is.
  const disk = vi.spyOn(store, 'putFrom').mockImplementation((...all) => {
    if (all[7] === valueTag.page) return put(...all)
    throw new CaskadeError('CASKADE_DISK_FULL', 'no space')
  })
  const replies = await pipeline(client, 'LSET list 0 lost', 'LINDEX list 0', 'SPOP set', 'RPUSH queue lost')
  expect(replies.map((reply) => reply.split(' ')[0])).toEqual(['-MISCONF', filling[0], 'a', '-MISCONF'])
  disk.mockRestore()
  await client.call('RPUSH', 'queue', 'kept')
  expect(await popped).toEqual(['*2 queue kept'])
})

test('a crash leaves a prefix of a pipeline, and all that was answered', async () => {
  const storage = new PowerCutStorage({ mapped: false })
  const store = await openInline(storage, { durability: 'sync', memtableBytes: 1 << 20 })
  const client = await (await startRespServer({ store })).connect()
  const keys = Array.from({ length: 60 }, (_, i) => (i % 13 === 5 ? `string${i}` : `list${i % 3}`))
  const disks: PowerCutStorage[] = []
  storage.onChange = () => void disks.push(storage.processCrashClone())
  const commands = keys.map((key, i) => [key[0] === 's' ? 'SET' : 'RPUSH', key, `${i}`.padEnd(200)])
  await pipeline(client, ...commands.slice(0, 50))
  await pipeline(client, ...commands.slice(50, 55))
  storage.onChange = () => {}
  const lengths: number[] = []
  for (const disk of [...disks, storage.crashClone(0, 1)]) {
    await using after = await openInline(disk)
    const values = [...after.scan({ gte: Buffer.from('list') })].flatMap(({ key, value }) => {
      const list = storedCollection(after, key, after.borrow(key, 0, key.length)!)
      return list ? Array.from(list.trees[0]!.fromRank(0), (entry) => entry.value) : [Buffer.from(value)]
    })
    expect(values.map(Number).sort((a, b) => a - b)).toEqual([...values.keys()])
    lengths.push(values.length)
  }
  expect(new Set(lengths).size).toBeGreaterThan(8)
  expect(lengths.at(-1)).toBe(55)
})

test('a group at a leader that is cut off gets no reply, and then runs once at the next leader', async () => {
  const { cluster, leader, client } = await start(3)
  cluster.partition(leader, { silent: true })
  let isAnswered = false
  const replies = pipeline(client, ...pushes(3), 'LLEN list').finally(() => (isAnswered = true))
  const other = await connectTo(cluster.nodes.find((node) => node !== leader)!.port)
  await cluster.ready()
  expect([await other.call('RPUSH', 'list', 'new'), isAnswered]).toEqual([':22\r\n', false])
  cluster.heal()
  expect(await replies).toEqual([':23', ':24', ':25', ':25'])
  expect(await pipeline(client, 'LRANGE list 21 -1')).toEqual(['*4 new 0 1 2'])
})

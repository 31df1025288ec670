import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import type { Node } from '../node.js'
import { postponed } from '../redis/command.js'
import { InFlightScripts } from '../redis/execution/in-flight-scripts.js'
import { ThreadRunner } from '../redis/execution/large/thread-runner.js'
import { PipelineGroup } from '../redis/execution/pipeline-group.js'
import { StrongKeysCommand } from '../redis/execution/strong-keys-command.js'
import { ReplyTooLargeError, ReplyWriter } from '../redis/reply-writer.js'
import { MultiMaster } from '../routing/multi-master/multi-master.js'
import { MultiMasterRoute } from '../routing/multi-master-route.js'
import { Partitions } from '../routing/strong/partitions.js'
import { StrongRoute } from '../routing/strong-route.js'
import { createTestCluster, type TestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { redisClient } from '../testing/redis-client.js'
import { simulateRespClock } from '../testing/simulated-resp-clock.js'
import { testNode } from '../testing/test-node.js'

let cluster: TestCluster
const delayMs = 500
const members = Array.from({ length: 200 }, (_, i) => `${i}`.padEnd(600, 'x')).join(' ')
const manyKeys = Array.from({ length: 150 }, (_, i) => `key${i}`).join(' ')

beforeAll(async () => {
  // Lower the number of B-tree pages that a command may use at the leader, so that reading the whole list is offloaded
  // to the worker thread.
  vi.stubEnv('CASKADE_TEST_LEADER_PAGES', '100')
  cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
  vi.unstubAllEnvs()
  expect((await bucketClient(cluster.node(1)).create('lww:')).status).toBe(200)
  await cluster.ready()
})
afterAll(() => cluster.close())
afterEach(() => vi.restoreAllMocks())

const standalone = async () => (await testNode({ durability: 'sync' })).node
const leader = () => cluster.leaderOf('a').server
const follower = () => cluster.nodes.find(({ server }) => server !== leader())!.server
const metricsOf = async ({ http }: Node) => (await fetch(`http://127.0.0.1:${http.port}/metrics`)).text()

/**
 * Connects a named client to `node`, and gives the Redis port a simulated clock. Returns helpers that sum the
 * statistics of all nodes.
 */
async function observe(node: Node) {
  const servers = cluster.nodes.map(({ server }) => server)
  const nodes = servers.includes(node) ? [node, ...servers.filter((each) => each !== node)] : [node]
  const admins = await Promise.all(nodes.map(redisClient))
  const clock = await simulateRespClock(admins[0]!.raw)
  for (const { raw } of admins.slice(1)) await simulateRespClock(raw)
  const client = await redisClient(node)
  const info = await client.last(
    'CLIENT SETNAME billing',
    'DEL {a}list',
    `RPUSH {a}list ${members}`,
    'SET a 1',
    'WAIT 2 0',
    'CLIENT INFO',
  )
  const reset = () => Promise.all(admins.map((admin) => admin.all('CONFIG RESETSTAT', 'SLOWLOG RESET')))
  await reset()
  async function stats(command: string) {
    const texts = await Promise.all(nodes.map(metricsOf))
    const sum = (pattern: string, text = texts.join('\n')) =>
      [...text.matchAll(new RegExp(`^caskade_resp_${pattern}.* (\\S+)$`, 'gm'))].reduce(
        (all, [, value]) => all + Number(value),
        0,
      )
    const named = `{command="${command}"`
    return {
      replies: sum(`request_duration_seconds_count${named}`),
      within10Ms: sum(`request_duration_seconds_bucket${named}.*le="0.01"`),
      ms: Math.round(1000 * sum(`request_duration_seconds_sum${named}`)),
      failed: sum(`commands_failed_total${named}`, texts[0]),
      rejected: sum(`commands_rejected_total${named}`, texts[0]),
      errors: [sum('error_replies_total'), sum('errors_total'), sum('commands_(?:failed|rejected)_total')],
    }
  }
  /**
   * Returns the slow log, oldest first, as each entry's milliseconds and first two arguments. Checks that each entry
   * names the client.
   */
  async function slowLog() {
    const text = (await Promise.all(admins.map((admin) => admin.last('SLOWLOG GET -1')))).join(' ')
    const entries = text
      .split(/\*6 :\d+ :\d+ :/)
      .slice(1)
      .reverse()
    for (const entry of entries) expect(entry).toContain(` ${/addr=(\S+)/.exec(info)![1]} billing`)
    return entries.map(
      (entry) =>
        `${Math.round(Number.parseInt(entry, 10) / 1000)} ${entry.split(' 127.')[0]!.split(' ').slice(2, 4).join(' ')}`,
    )
  }
  /**
   * Makes the next call of the method take `delayMs`. If the method returns a promise, the delay is added when that
   * settles.
   */
  function delay(object: object, method: string) {
    const target = object as Record<string, (...args: unknown[]) => unknown>
    const original = target[method]!
    return vi.spyOn(target, method).mockImplementationOnce(function (this: unknown, ...args) {
      const result = original.apply(this, args)
      if (result instanceof Promise) return result.finally(() => clock.work(delayMs))
      clock.work(delayMs)
      return result
    })
  }
  return { client, admin: admins[0]!, clock, reset, stats, slowLog, delay }
}

const pair = ['HSET {a}hash x 1', 'HSET {a}hash y 1']
const large = "EVAL redis.call('lrange',KEYS[1],0,-1)"

// Some ways of executing a command cannot be made to fail with invalid arguments, so these mocks inject a failure
// instead.
const failAllParts = () =>
  vi
    .spyOn(StrongRoute.prototype, 'submit')
    .mockImplementation((_request, _destination, _bytes, asker, slot) =>
      asker.answered(slot, 'unavailable', new Uint8Array(), 0),
    )
const failRead = () =>
  vi.spyOn(ReplyWriter.prototype, 'array').mockImplementationOnce(() => {
    throw new ReplyTooLargeError(0)
  })

/**
 * The ways of executing a command that are tested. `via` names a method that only this way calls. The test slows that
 * method down, so that the delay is outside the command's handler.
 */
const routes = [
  { route: 'standalone', at: standalone, good: ['INCR a'], bad: 'INCR {a}list' },
  { route: 'standalone write group', at: standalone, good: pair, bad: 'HSET a x 1', isGroup: true },
  {
    route: 'read at the leader',
    at: leader,
    via: [StrongRoute, 'storeAtLeader'] as const,
    good: ['GET a'],
    bad: 'GET {a}list',
  },
  {
    route: 'run at the leader',
    at: leader,
    via: [Partitions, 'endHere'] as const,
    good: ['INCR a'],
    bad: 'INCR {a}list',
  },
  {
    route: 'write group at the leader',
    at: leader,
    via: [PipelineGroup, 'account'] as const,
    good: pair,
    bad: 'HSET a x 1',
  },
  {
    route: 'replica read',
    at: follower,
    via: [StrongRoute, 'readLocalReplica'] as const,
    good: ['CASKADE.READ a eventual '],
    bad: 'CASKADE.READ a eventual ',
    fault: failRead,
  },
  { route: 'forwarded', at: follower, via: [Partitions, 'forward'] as const, good: ['INCR a'], bad: 'INCR {a}list' },
  {
    route: 'script in a lane',
    at: follower,
    via: [InFlightScripts, 'submit'] as const,
    good: ["EVAL redis.call('incr',KEYS[1]) 1 a"],
    bad: "EVAL redis.call('incr',KEYS[1]) 1 {a}list",
  },
  {
    route: 'transaction',
    at: follower,
    via: [StrongRoute, 'submit'] as const,
    good: ['SUNIONSTORE b c d'],
    bad: 'SUNIONSTORE b c a',
  },
  {
    route: 'many strong keys',
    at: follower,
    via: [StrongKeysCommand, 'submit'] as const,
    good: [`DEL ${manyKeys}`],
    bad: `DEL ${manyKeys}`,
    fault: failAllParts,
  },
  {
    route: 'quorum',
    at: follower,
    via: [MultiMasterRoute, 'prepare'] as const,
    good: ['SET lww:a 1 KEEPTTL'],
    bad: 'SET lww:a 1 EX 0',
  },
  {
    route: 'run in a bucket',
    at: follower,
    via: [MultiMaster, 'submitWrite'] as const,
    good: ['SET lww:a 1'],
    bad: 'SET lww:a 1 EX 0',
  },
  {
    route: 'direct put',
    at: leader,
    via: [Partitions, 'putHere'] as const,
    good: ['SET a 1'],
    bad: 'SET a 1 EX 0',
  },
  {
    route: 'thread',
    at: follower,
    via: [ThreadRunner, 'begin'] as const,
    good: [`${large} 1 {a}list`],
    bad: `${large}error('no') 1 {a}list`,
  },
]

test.each(routes)(
  '$route: a success, an error and a delay are each counted once',
  async ({ at, via, good, bad, isGroup, fault }) => {
    const node = await at()
    const { client, reset, stats, slowLog, delay } = await observe(node)
    const name = bad.split(' ')[0]!.toLowerCase()
    const count = good.length
    const grouped = isGroup && vi.spyOn(PipelineGroup.prototype, 'account')

    expect((await client.all(...good)).filter((reply) => reply.startsWith('-'))).toEqual([])
    expect(await stats(name)).toEqual({
      replies: count,
      within10Ms: count,
      ms: 0,
      failed: 0,
      rejected: 0,
      errors: [0, 0, 0],
    })
    if (grouped) expect(grouped).toHaveBeenCalledOnce()

    const failing = fault?.()
    expect(await client.last(...good.slice(1), bad)).toMatch(/^-/)
    failing?.mockRestore()
    expect(await stats(name)).toMatchObject({ replies: 2 * count, ms: 0, failed: 1, errors: [1, 1, 1] })
    expect(await slowLog()).toEqual([])

    const delayed = via === undefined ? delay(node.store, 'durable') : delay(via[0].prototype, via[1])
    // Retry until the delayed method is called. While a leader renews its lease, commands are executed in another way
    // that skips the method.
    await vi.waitFor(async () => {
      await reset()
      await client.all(...good)
      expect(delayed).toHaveBeenCalled()
    }, 30_000)
    expect(await stats(name)).toMatchObject({ replies: count, within10Ms: 0, ms: count * delayMs, errors: [0, 0, 0] })
    expect(await slowLog()).toEqual(good.map((command) => `${delayMs} ${command.split(' ', 2).join(' ')}`))
  },
)

const deployments = [
  { place: 'a standalone node', at: standalone },
  { place: 'the leader', at: leader },
  { place: 'a follower', at: follower },
]

test.each(deployments)('at $place, each error of a pipeline counts for its own command', async ({ at }) => {
  const { client, admin, stats } = await observe(await at())
  await client.all(
    'SET b 1',
    'GET {a}list',
    `MGET ${manyKeys}`,
    'LPUSH a 1',
    'GET a',
    'NOSUCH',
    'GET',
    'MULTI',
    'SADD a 1',
    'INCR a',
    'EXEC',
  )
  client.raw.send(Buffer.from('CLIENT REPLY OFF\r\nZADD a 1 1\r\nBLPOP a 1\r\nSET b 2\r\nCLIENT REPLY ON\r\n'))
  expect(await client.read(1)).toEqual(['+OK'])
  expect(await stats('get')).toMatchObject({ replies: 3, failed: 1, rejected: 1, errors: [7, 7, 7] })
  expect(await stats('unknown')).toMatchObject({ replies: 1, rejected: 1 })
  const info = await admin.last('INFO commandstats errorstats')
  expect(info.match(/(?<=cmdstat_)\w+(?=:\S+failed_calls=1)/g)!.sort()).toEqual([
    'blpop',
    'get',
    'lpush',
    'sadd',
    'zadd',
  ])
  expect(info.match(/errorstat_\S+/g)).toEqual(['errorstat_ERR:count=2', 'errorstat_WRONGTYPE:count=5'])
})

test.each(deployments)(
  'at $place, a blocking command delays neither the slow log nor the latency of later commands',
  async ({ at }) => {
    const { client, admin, clock, stats, slowLog } = await observe(await at())
    const replies = client.all('BLPOP {a}queue 0', 'GET a')
    await vi.waitFor(async () => expect(await admin.last('INFO clients')).toContain('blocked_clients:1'), 30_000)
    clock.work(delayMs)
    await admin.last('RPUSH {a}queue 1')
    await replies
    expect([(await stats('blpop')).ms, (await stats('get')).ms, await slowLog()]).toEqual([delayMs, 0, []])
  },
)

test('commands behind a slow one have the wait in their latency, but are not in the slow log', async () => {
  const { client, stats, slowLog, delay } = await observe(follower())
  delay(StrongRoute.prototype, 'transact')
  await client.all('MULTI', 'INCR a', 'EXEC', 'GET a')
  expect([(await stats('exec')).ms, (await stats('get')).ms]).toEqual([delayMs, delayMs])
  expect((await stats('incr')).replies).toBe(0)
  expect(await slowLog()).toEqual([`${delayMs} EXEC`])
})

test('a command that is read during a wait counts from then, and one whose client has gone counts until then', async () => {
  const { client, admin, clock, stats, slowLog } = await observe(follower())
  const pass = vi.spyOn(Partitions.prototype, 'forward').mockImplementation(() => {})
  const forwarded = (times: number) => vi.waitFor(() => expect(pass).toHaveBeenCalledTimes(times), 30_000)
  client.raw.send(encodeCommand(['INCR', 'a']))
  await forwarded(1)
  clock.work(100)
  client.raw.send(Buffer.from('DECR a\r\n'))
  await vi.waitFor(async () => expect(await admin.last('CLIENT LIST')).toContain('qbuf=8 '), 30_000)
  clock.work(20)
  const [asker, slot] = pass.mock.calls[0]!
  asker.answered(slot, 'ok', Buffer.from(':1\r\n'), 0)
  await client.read(1)
  await forwarded(2)
  clock.work(30)
  await admin.last('CLIENT KILL TYPE normal')
  expect([(await stats('incr')).ms, (await stats('decr')).ms]).toEqual([120, 50])
  expect(await slowLog()).toEqual(['120 INCR a', '30 DECR a'])
})

test('after a wait, the slow log has the right arguments of long, split and secret commands', async () => {
  const node = await standalone()
  const { client, admin, delay } = await observe(node)
  const spy = delay(node.store, 'durable')
  // The incomplete ECHO overwrites the SET in the receive buffer, so the slow log must use its own copy of the SET's
  // arguments.
  client.raw.send(
    Buffer.concat([encodeCommand(['SET', 'long', 'v'.repeat(300_000)]), Buffer.from('ECHO the-rest-comes-later')]),
  )
  await client.read(1)
  spy.mockRestore()
  delay(node.store, 'durable')
  client.raw.send(Buffer.from('\r\nSET a "b c"\r\nCONFIG SET requirepass hush\r\nAUTH hush\r\n'))
  await client.read(4)
  const log = await admin.last('SLOWLOG GET -1')
  expect(log).toContain(`*3 SET long ${'v'.repeat(128)}... (299872 more bytes)`)
  expect(log).toContain('*3 SET a b c')
  expect(log).toContain('requirepass (redacted)')
  expect(log).not.toContain('hush')
})

test.each(deployments)('at $place, a write stall counts for the command that arrives during it', async ({ at }) => {
  const node = await at()
  const { client, admin, clock, stats } = await observe(node)
  let release = () => {}
  const stall = vi.spyOn(node.store, 'backpressure').mockReturnValue(new Promise((resolve) => (release = resolve)))
  await client.last('INCR a')
  stall.mockRestore()
  client.raw.send(Buffer.from('DECR a\r\n'))
  await vi.waitFor(async () => expect(await admin.last('CLIENT LIST')).toContain('qbuf=8 '), 30_000)
  clock.work(delayMs)
  release()
  await client.read(1)
  expect([(await stats('incr')).ms, (await stats('decr')).ms]).toEqual([0, delayMs])
})

test('a failed fsync and a malformed command count as errors', async () => {
  const node = await standalone()
  const { client, admin, stats } = await observe(node)
  vi.spyOn(node.store, 'durable').mockRejectedValueOnce(new Error('EIO'))
  expect(await client.all('INCR a')).toEqual([])
  admin.raw.send(Buffer.from('*1\r\n$x\r\n'))
  await admin.read(1)
  expect(await stats('incr')).toMatchObject({ replies: 1, failed: 1, errors: [2, 2, 2] })
})

test('a poll of the change stream is not slow, and one pipeline fills at most half of the slow log', async () => {
  const node = await standalone()
  const { client, admin, clock, stats, slowLog, delay } = await observe(node)
  await admin.last('CASKADE.HISTORY ON')
  const replies = client.all('XREAD BLOCK 0 STREAMS __changes__: $', 'GET a')
  await vi.waitFor(async () => expect(await metricsOf(node)).toContain('caskade_history_readers 1'), 30_000)
  clock.work(delayMs)
  await admin.last('SET b 1')
  await replies
  expect([(await stats('xread')).ms, (await stats('get')).ms, await slowLog()]).toEqual([delayMs, 0, []])
  delay(node.store, 'durable')
  await client.all(...Array(200).fill('INCR a'))
  expect(await slowLog()).toHaveLength(64)
})

test('the polls of our own client are not slow either', async () => {
  const node = await standalone()
  const { client, admin, clock, stats, slowLog } = await observe(node)
  await admin.last('CASKADE.HISTORY ON', 'SET b 0')
  const { newest } = (await (await fetch(`http://127.0.0.1:${node.http.port}/api/v1/history`)).json()) as {
    newest: string
  }
  expect(await client.last('CASKADE.WATCH c 0 1')).toBe('+OK')
  for (const [poll, name, key] of [
    [`CASKADE.HISTORY READ ${newest} d 0 1 30000`, 'caskade.history|read', 'd'],
    ['CASKADE.CHANGES', 'caskade.changes', 'c'],
  ] as const) {
    // A further command would end the wait of CASKADE.CHANGES.
    const replies = key === 'c' ? client.all(poll) : client.all(poll, 'GET a')
    await vi.waitFor(async () => expect(await admin.last('CLIENT LIST')).toContain(`cmd=${name} `), 30_000)
    clock.work(delayMs)
    await admin.last(`SET ${key} 1`)
    await replies
    expect((await stats(name.replace('|', '[|]'))).ms).toBe(delayMs)
    expect([(await stats('get')).ms, await slowLog()]).toEqual([0, []])
  }
})

test('a postponed command counts once, with the time of all its attempts', async () => {
  const { client, clock, stats, slowLog } = await observe(await standalone())
  const postpone = () => {
    clock.work(delayMs)
    throw postponed
  }
  vi.spyOn(ReplyWriter.prototype, 'null').mockImplementationOnce(postpone).mockImplementationOnce(postpone)
  await client.all('GET missing', 'TTL a')
  expect(await stats('get')).toMatchObject({ replies: 1, ms: 2 * delayMs, errors: [0, 0, 0] })
  expect(await slowLog()).toEqual([`${2 * delayMs} GET missing`])
})

test('among equal reads, each is counted, and errors and slow ones are noticed', async () => {
  const node = await standalone()
  const { client, admin, clock, stats, slowLog } = await observe(node)
  vi.spyOn(ReplyWriter.prototype, 'null').mockImplementationOnce(function (this: ReplyWriter) {
    clock.work(delayMs)
    this.null()
  })
  await client.all('GET a', 'GET a', 'GET {a}list', 'GET a', 'GET slow', 'GET a', 'TTL a')
  await client.all('GET a', 'GET a')
  expect(await admin.last('INFO stats')).toContain('total_commands_processed:11 ')
  expect(await stats('get')).toMatchObject({ replies: 8, within10Ms: 2, ms: 6 * delayMs, failed: 1 })
  expect(await slowLog()).toEqual([`${delayMs} GET slow`])
})

test('if the commit of a write group fails, each of its commands counts', async () => {
  const { client, reset, stats } = await observe(leader())
  const { endHere } = Partitions.prototype
  vi.spyOn(Partitions.prototype, 'endHere').mockImplementation(function (this: Partitions, asker, ...rest) {
    const answered = (slot: number) => asker.answered(slot, 'uncertain', new Uint8Array(), 0)
    return endHere.call(this, { client: asker.client, answered }, ...rest)
  })
  await vi.waitFor(async () => {
    await reset()
    for (const reply of await client.all('HSET {a}hash z 1', 'SADD {a}set 1')) expect(reply).toMatch(/^-UNCERTAIN/)
  }, 30_000)
  for (const name of ['hset', 'sadd']) expect(await stats(name)).toMatchObject({ failed: 1, errors: [2, 2, 2] })
})

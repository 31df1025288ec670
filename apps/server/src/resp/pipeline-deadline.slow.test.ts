import { setTimeout as delay } from 'node:timers/promises'
import { encodeCommand } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { RangeJobs } from '../routing/database/ranges/range-jobs.js'
import { createTestCluster } from '../test-cluster/index.js'
import { redisClient } from '../testing/redis-client.js'
import { spyOnTimeouts } from '../testing/timeout-spy.js'
import { Arrivals } from './arrivals.js'

/**
 * Connects a client to a node whose cluster has lost its majority, and records the timeout that each command is given.
 */
async function withoutMajority(requestTimeoutMs: number) {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs } })
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  const { server } = cluster.node(1)
  // Keeps the connection open after an error, as when only some partitions are down.
  vi.spyOn(server.clusterParts!.localMember, 'isInMinority', 'get').mockReturnValue(false)
  // Ignore event loop stalls caused by other load on the test machine.
  const stall = vi.spyOn(server.partitions!.node, 'heldUpMs').mockReturnValue(0)
  const timeouts = spyOnTimeouts(server)
  return { server, ...(await redisClient(server)), timeouts, stall, [Symbol.asyncDispose]: () => cluster.close() }
}

test.each([
  // A PING runs only once the INCR before it has its reply.
  [['INCR a', 'PING']],
  [['MULTI', 'INCR a', 'INCR b', 'EXEC']],
])('a pipeline that repeats %j waits for one timeout, and its rest is refused', async (commands) => {
  await using of = await withoutMajority(400)
  const replies = await of.all(...Array.from({ length: 20 }, () => commands).flat())
  expect(replies.findLast((reply) => reply.startsWith('-'))).toMatch(/^-TRYAGAIN /)
  const [first, ...others] = of.timeouts()
  expect(first).toBe(400)
  expect(others.reduce((sum, each) => sum + each)).toBeLessThanOrEqual(40)
  await of.all(...commands)
  expect(of.timeouts().at(-1)).toBe(400)
})

test.each([[['INCR a', 'PING']], [['MULTI', 'INCR a', 'INCR b', 'EXEC']]])(
  'a pipeline that repeats %j gets more time only once, if its partitions seem to work and do not answer',
  async (commands) => {
    await using of = await withoutMajority(1000)
    vi.spyOn(of.server.partitions!.node.strong!, 'works').mockReturnValue(true)
    await of.all(...Array.from({ length: 20 }, () => commands).flat())
    const [first, ...others] = of.timeouts()
    expect(first).toBe(1000)
    expect(others.reduce((sum, each) => sum + each)).toBeLessThanOrEqual(100)
    await of.all(...commands)
    expect(of.timeouts().at(-1)).toBe(1000)
  },
)

test.each(['KEYS *', 'FLUSHALL', 'WATCH a', 'MGET a b c d e', 'EVAL return(1) 1 a'])(
  '%s gets only the time that is left after the commands before it',
  async (command) => {
    await using of = await withoutMajority(400)
    const { timeouts } = of.server.clusterParts!.localMember
    const fresh = vi.spyOn(timeouts, 'deadline')
    expect((await of.all('INCR a', 'PING', command))[2]).toMatch(/^-(TRYAGAIN|UNCERTAIN) /)
    expect(fresh).not.toHaveBeenCalled()
    expect(Math.max(0, ...of.timeouts().slice(1))).toBeLessThanOrEqual(20)
  },
)

test('a count and the first attempt of a blocking pop get only the time that is left', async () => {
  await using of = await withoutMajority(400)
  const run = vi.spyOn(RangeJobs.prototype, 'run')
  onTestFinished(() => run.mockRestore())
  await of.all('INCR a', 'PING', 'DBSIZE')
  expect(run.mock.calls.map(([job]) => job.deadline?.timeoutMs)).toEqual([20])
  const earlier = of.timeouts().length
  await of.all('INCR a', 'PING', 'BLPOP a 0.01')
  expect(of.timeouts().slice(earlier, earlier + 2)).toEqual([400, 0])
})

test('commands that are refused at once do not make those behind them count as old', async () => {
  await using of = await withoutMajority(400)
  vi.spyOn(of.server.partitions!.node.strong!, 'works').mockReturnValue(true)
  const failedUnread = vi.spyOn(Arrivals.prototype, 'failedUnread')
  onTestFinished(() => failedUnread.mockRestore())
  // Each PING runs only once the SET before it has its reply.
  of.raw.send(Buffer.from(`SET a ${'x'.repeat(1000)}\r\nPING\r\n`.repeat(500)))
  await of.read(1000)
  expect(failedUnread.mock.calls.length).toBeLessThan(10)
})

test('INFO counts the errors of commands that have got no answer', async () => {
  await using of = await withoutMajority(100)
  const [, code] = /^-(TRYAGAIN|UNCERTAIN) /.exec(await of.last('INCR a'))!
  expect(await of.last('INFO errorstats')).toContain(`errorstat_${code}:count=1`)
})

test('a command that waits behind another one has its own deadline, whatever arrives later', async () => {
  await using of = await withoutMajority(3000)
  const { resp } = of.server
  const other = await redisClient({ resp })
  for (let i = 0; i < 3; i++) {
    of.raw.send(encodeCommand(['INCR', 'a']))
    // Once the node replies to this PING, it has also read the INCR.
    await other.last('PING')
    await delay(600)
  }
  await of.read(1)
  // The second INCR's timeout has been running since it arrived, so less than the full 3000 ms is left. The third INCR
  // has not started, so it cannot delay the second one's reply.
  expect(of.timeouts()).toHaveLength(2)
  expect(of.timeouts()[1]).toBeLessThan(2500)
  expect(await of.read(2)).toHaveLength(2)
})

test('a command whose bytes arrive in parts behind a waiting one runs once', async () => {
  await using of = await withoutMajority(1200)
  const other = await redisClient(of.server)
  for (const part of ['INCR a\r\n*2\r\n$4\r\nEC', 'HO\r\n$1\r\nx\r\nECHO', ' y\r\n']) {
    of.raw.send(Buffer.from(part))
    // The node's reply to this PING, on another connection, shows that it has also read the bytes sent above.
    await other.last('PING')
  }
  expect((await of.read(3)).slice(1)).toEqual(['x', 'y'])
  expect(await of.last('ECHO z')).toBe('z')
})

test('a pipeline that is longer than what the node reads ahead waits for one timeout', async () => {
  await using of = await withoutMajority(600)
  of.raw.send(Buffer.from(`SET a ${'x'.repeat(1000)}\r\n`.repeat(1000)))
  expect((await of.read(1000)).at(-1)).toMatch(/^-TRYAGAIN /)
  // Only the first four commands get a full timeout, because a connection starts with at most four commands in flight.
  expect(of.timeouts().filter((ms) => ms > 300)).toHaveLength(4)
})

test('a command that arrives during a long one has its own deadline', async () => {
  await using of = await withoutMajority(2000)
  const other = await redisClient(of.server)
  for (const command of ['DBSIZE', 'INCR n']) {
    of.raw.send(Buffer.from(`${command}\r\n`))
    await other.last('PING')
  }
  await of.read(2)
  expect(of.timeouts().at(-1)).toBeLessThan(1500)
})

test('after an error and a long WAIT, the rest of a pipeline has all its time', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 2000 } })
  await cluster.kill(3)
  const { server } = cluster.node(1)
  const { all, last } = await redisClient(server)
  await expect.poll(() => last('SET a 1'), { timeout: 60_000 }).toBe('+OK')
  const timeouts = spyOnTimeouts(server)
  const replies = await all(`EVAL return{err='TRYAGAIN\\32later'} 1 a`, 'WAIT 2 2300', 'SET a 2')
  expect(replies).toEqual(['-TRYAGAIN later', ':1', '+OK'])
  expect(timeouts().at(-1)).toBeGreaterThanOrEqual(900)
})

test('a node that was held up gives commands less time, but half of it at least', async () => {
  await using of = await withoutMajority(1000)
  of.stall.mockRestore()
  await of.last('PING')
  of.raw.send('INCR a\r\n')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500)
  await of.read(1)
  expect(of.timeouts()[0]).toBeLessThanOrEqual(500)
  expect(of.timeouts()[0]).toBeGreaterThan(250)
})

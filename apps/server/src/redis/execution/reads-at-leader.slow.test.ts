import { encodeCommand } from '@caskade/loadgen/testing'
import { expect, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'
import { simulateRespClock } from '../../testing/simulated-resp-clock.js'

/** Starts three nodes, sets the key `a` to 1, and connects a client to that key's leader. */
async function atLeader(config = {}) {
  const cluster = await createTestCluster({ nodes: 3, partitions: 8, config })
  const leader = cluster.leaderOf('a')
  const client = await redisClient(leader.server)
  await client.all('SET a 1', 'GET a')
  return { cluster, leader, client, [Symbol.asyncDispose]: () => cluster.close() }
}

test('a leader answers a read of one key without submitting it, and counts it once', async () => {
  await using of = await atLeader({ requestTimeoutMs: 30_000 })
  const submit = vi.spyOn(of.leader.server.partitions!.node, 'submit')
  const pass = vi.spyOn(of.leader.server.partitions!.node, 'pass')
  // Retry, because the leader's leases may expire briefly on a busy machine.
  await vi.waitFor(async () => {
    await of.client.last('CONFIG RESETSTAT')
    submit.mockClear()
    pass.mockClear()
    expect(await of.client.all('GET a', 'STRLEN a', 'TTL a')).toEqual(['1', ':1', ':-1'])
    expect(pass).not.toHaveBeenCalled()
    expect(submit).not.toHaveBeenCalled()
  }, 30_000)
  expect(await of.client.last('INFO commandstats')).toContain('cmdstat_get:calls=1,')
})

test('reads, writes and commands for other leaders are answered in the order of their pipeline', async () => {
  await using of = await atLeader({ requestTimeoutMs: 30_000 })
  const counts = new Map<string, number>()
  const steps = Array.from({ length: 3000 }, (_, i): [command: string, reply: string] => {
    const key = `key${(i * i) % 23}`
    if (i % 500 === 499) return ['PING', '+PONG']
    if (i % 3 !== 1) return [`GET ${key}`, String(counts.get(key) ?? '$-1')]
    counts.set(key, (counts.get(key) ?? 0) + 1)
    return [`INCR ${key}`, `:${counts.get(key)}`]
  })
  expect(await of.client.all(...steps.map(([command]) => command))).toEqual(steps.map(([, reply]) => reply))
})

test('a protocol error is answered after the reads and writes before it', async () => {
  await using of = await atLeader({ requestTimeoutMs: 30_000 })
  const commands = ['GET a', 'INCR a', 'GET a'].map((command) => encodeCommand(command.split(' ')))
  of.client.raw.send(Buffer.concat([...commands, Buffer.from('*1\r\n$x\r\n')]))
  expect(await of.client.read(4)).toEqual(['1', ':2', '2', '-ERR Protocol error: invalid bulk length'])
})

test.each([[['GET', 'a']], [['CASKADE.READ', 'a', '', '']]])(
  'a long pipeline of %j lets other work run in between',
  async (words) => {
    await using of = await atLeader({ requestTimeoutMs: 30_000 })
    const read = vi.spyOn(of.leader.server.partitions!.node.strong!, 'readNow')
    let mostInATurn = 0
    let next = setImmediate(function count() {
      mostInATurn = Math.max(mostInATurn, read.mock.calls.length)
      read.mockClear()
      next = setImmediate(count)
    })
    of.client.raw.send(Buffer.concat(Array(20_000).fill(encodeCommand(words))))
    await of.client.read(20_000)
    clearImmediate(next)
    expect(mostInATurn).toBeGreaterThan(0)
    expect(mostInATurn).toBeLessThanOrEqual(3 * 1024)
  },
)

test('replies of a client that is evicted reach no other client', async () => {
  await using of = await atLeader({ requestTimeoutMs: 30_000 })
  await simulateRespClock(of.client.raw)
  const other = await redisClient(of.leader.server)
  await of.client.all(`SET {a}big ${'x'.repeat(600_000)}`, 'CONFIG SET maxmemory-clients 1048576')
  await of.client.all('GET a', 'GET a')
  expect((await of.client.all('GET a', 'SET b 1', 'GET {a}big', 'GET {a}big')).length).toBeLessThan(4)
  expect(await other.last('PING')).toBe('+PONG')
})

test('a leader that is cut off does not answer with the value that its successor has replaced', async () => {
  await using of = await atLeader({ requestTimeoutMs: 1000 })
  of.cluster.partition(of.leader)
  await of.cluster.ready()
  const other = await redisClient(of.cluster.leaderOf('a').server)
  await vi.waitFor(async () => expect(await other.last('SET a 2')).toBe('+OK'), 30_000)
  expect(await of.client.last('GET a')).toMatch(/^-TRYAGAIN /)
})

import { rounds } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { argumentsOf } from '../../keyspace/command-arguments.js'
import { encodeLaneCommand, encodeRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { laneState } from '../../routing/strong/reply-lanes.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'
import { simulateRespClock } from '../../testing/simulated-resp-clock.js'
import { postponed } from '../command.js'
import { ScriptScheduler } from '../scripts/script-scheduler.js'

async function threeNodes() {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  return cluster
}

const counts = "EVAL return(redis.call('incr',KEYS[1]))"

test.each([
  ['one partition', (key: string) => `${counts} 1 {a}${key}`],
  ['two partitions', (key: string) => `${counts} 2 {a}${key} {b}${key}`],
])('while their leader is killed, scripts with keys of %s run once, in order, and get no error', async (_, script) => {
  const cluster = await threeNodes()
  for (let round = 0; round < rounds(5, 1); round++) {
    const leader = cluster.leaderOf('a')
    const { server } = cluster.nodes.find((node) => node !== leader)!
    let killed: Promise<void> | undefined
    let isDead = false
    const kill = async () => {
      await cluster.kill(leader)
      isDead = true
    }
    const clients = Array.from({ length: 8 }, async (_, number) => {
      const client = await redisClient(server)
      const key = `${round}:${number}`
      let count = 0
      for (let isLast = false; !isLast;) {
        isLast = isDead
        const expected = Array.from({ length: 4 }, () => `:${++count}`)
        expect(await client.all(...expected.map(() => script(key)))).toEqual(expected)
        if (count === 20) killed ??= kill()
      }
      expect(await client.last(`GET {a}${key}`)).toBe(`${count}`)
    })
    await Promise.all(clients)
    await killed
    await cluster.restart(leader)
    await cluster.ready()
  }
})

test('long pipelines of scripts get no error while the leader has no time for scripts', async () => {
  const cluster = await threeNodes()
  const { run } = ScriptScheduler.prototype
  let calls = 0
  const spy = vi.spyOn(ScriptScheduler.prototype, 'run').mockImplementation(function (this: ScriptScheduler, ...args) {
    if (++calls % 1500 < 20) throw postponed
    run.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  const expected = Array.from({ length: 3000 }, (_, i) => `:${i + 1}`)
  const pipelines = cluster.nodes.map(async ({ server }, number) => {
    const client = await redisClient(server)
    expect(await client.all(...expected.map(() => `${counts} 1 {a}${number}`))).toEqual(expected)
  })
  await Promise.all(pipelines)
})

test('a script is not sent again after a later command of its pipeline may have run', async () => {
  const cluster = await threeNodes()
  const leader = cluster.leaderOf('a')
  const client = await redisClient(cluster.nodes.find((node) => node !== leader)!.server)
  await simulateRespClock(client.raw)
  expect(await client.last(`${counts} 1 a`)).toBe(':1')
  cluster.partition(leader, { silent: true })
  const replies = await client.all(`${counts} 1 a`, 'GET a', `${counts} 1 {a}last`)
  expect(replies.map((reply) => reply.split(' ')[0])).toEqual(['-TRYAGAIN', '-TRYAGAIN', ':1'])
  expect(await client.last('GET a')).toBe('1')
})

test('a script that runs as a transaction is sent again if it has not reached its leader', async () => {
  const cluster = await threeNodes()
  // A script without declared keys runs in the partition of the key `script`.
  const leader = cluster.leaderOf('script')
  const client = await redisClient(cluster.nodes.find((node) => node !== leader)!.server)
  const script = "EVAL return(redis.call('incr','script')) 0"
  expect(await client.last(script)).toBe(':1')
  cluster.partition(leader, { silent: true })
  expect(await client.last(script)).toBe(':2')
})

test('a lane tells the reply of its latest command, and a command that is asked about first never runs', async () => {
  const { server } = (await threeNodes()).node(1)
  const partitions = server.partitions!
  const client = await redisClient(server)
  const send = async (serial: number, ...words: string[]) => {
    const command = words.length === 0 ? new Uint8Array() : encodeRedisCommand(2, 0, argumentsOf(words))
    const bytes = encodeLaneCommand({ lane: Buffer.from('lane'), serial }, command)
    return Buffer.from((await partitions.execute(partitions.of(Buffer.from('a'), 0, 1), bytes, true)).reply)
  }
  expect(`${await send(1, 'INCR', 'a')}`).toBe(':1\r\n')
  expect(await send(1)).toEqual(Buffer.from([laneState.done, ...Buffer.from(':1\r\n')]))
  expect([...(await send(2))]).toEqual([laneState.notRun])
  expect(`${await send(2, 'INCR', 'a')}`).toMatch(/^-ERR/)
  expect([...(await send(1))]).toEqual([laneState.unknown])
  // The outcome of a read-only command is not stored. A later query for it therefore answers `notRun`, which allows the
  // command to be sent again.
  expect(`${await send(3, 'GET', 'a')}`).toBe('$1\r\n1\r\n')
  expect([...(await send(3))]).toEqual([laneState.notRun])
  await client.last(`SET a ${'x'.repeat(70_000)}`)
  expect((await send(4, 'GETDEL', 'a')).length).toBeGreaterThan(70_000)
  expect([...(await send(4))]).toEqual([laneState.unknown])
})

import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'

/**
 * Sends random pipelines that increment counters, and checks their order: each reply shows how many increments of its
 * key have run.
 */
async function expectOrder(node: Node, seed: number): Promise<void> {
  const random = new SeededRandom(seed)
  const redis = await redisClient(node)
  const keys = ['a', 'b', 'c'].map((tag) => `{${tag}}${seed}`)
  const counts = new Map(keys.map((key) => [key, 0]))
  const count = (key: string) => counts.set(key, counts.get(key)! + 1).get(key)
  await redis.all(...keys.map((key) => `SET ${key} 0`))
  for (let round = 0; round < rounds(30, 8); round++) {
    const usual = random.pick(keys)
    const pick = () => (random.chance(0.6) ? usual : random.pick(keys))
    const steps = Array.from({ length: 20 }, (): [command: string, reply: string] => {
      const [key, other] = [pick(), pick()]
      // The trailing Lua comment gives the scripts different SHAs. The node thus sees a mix of new scripts, scripts
      // that have stayed in one partition so far, and scripts that are known to use several.
      const rest = `--${seed}.${round}.${random.below(4)} 1 ${key} ${other}`
      const kind = random.below(7)
      // The script declares only the start of its key, and appends the rest. The declared part is `{a` or `{a}`, so it
      // may or may not contain the complete hash tag.
      const cut = random.pick([2, 3])
      const suffixed = `EVAL return(redis.call('incr',KEYS[1]..ARGV[1]))--${seed}.${round} 1 ${key.slice(0, cut)} ${key.slice(cut)}`
      if (kind === 4) return [suffixed, `:${count(key)}`]
      if (kind === 0) return [`INCR ${key}`, `:${count(key)}`]
      if (kind === 1) return [`GET ${key}`, `${counts.get(key)}`]
      if (kind === 2) return [`EVAL return(redis.call('incr',KEYS[1])) 1 ${key}`, `:${count(key)}`]
      if (kind === 3) return [`EVAL_RO return(redis.call('get',ARGV[1]))${rest}`, `${counts.get(other)}`]
      return [
        `EVAL return{redis.call('incr',KEYS[1]),redis.call('incr',ARGV[1])}${rest}`,
        `*2 :${count(key)} :${count(other)}`,
      ]
    })
    expect(await redis.all(...steps.map(([command]) => command))).toEqual(steps.map(([, reply]) => reply))
  }
}

test('a script that reaches for an undeclared key keeps its place in the pipeline', async () => {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  await Promise.all([1, 2, 3, 4, 5, 6].map((seed) => expectOrder(cluster.node(1 + (seed % 3)).server, seed)))
})

test('an earlier script whose leader is lost does not wait for those that wait for it', async () => {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const names = Array.from({ length: 100 }, (_, i) => `key${i}`)
  const [here, other, lost] = [1, 2, 3].map((node) => names.find((key) => cluster.leaderOf(key).number === node))
  const redis = await redisClient(cluster.node(1).server)
  const declared = "EVAL return(redis.call('incr',KEYS[1])) 1"
  expect(await redis.all(`${declared} ${lost}`)).toEqual([':1'])
  cluster.partition(3, { silent: true })
  const undeclared = `EVAL return(redis.call('incr',ARGV[1])) 1 ${here} ${other}`
  expect(await redis.all(`${declared} ${lost}`, undeclared, `${declared} ${here}`)).toEqual([':2', ':1', ':1'])
})

test('scripts that declare no key share no lock', async () => {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const { server } = cluster.node(1)
  const transact = vi.spyOn(server.partitions!.node, 'transact')
  const redis = await redisClient(server)
  const incr = (key: string) => `EVAL return(redis.call('incr',ARGV[1])) 0 ${key}`
  expect(await redis.all(incr('a'), incr('b'))).toEqual([':1', ':1'])
  for (const key of ['c', 'd']) expect(await redis.last('MULTI', incr(key), 'EXEC')).toBe('*1 :1')
  const locked = transact.mock.calls.flatMap(([{ keys }]) => keys.map(({ key }) => `${key}`))
  expect(new Set(locked).size).toBe(4)
})

test('WAIT counts the copies of undeclared keys too', async () => {
  const cluster = await createTestCluster({ nodes: 5, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const partitions = cluster.node(1).server.partitions!
  const replicasAt = (partition: number) => partitions.node.topology!.rows[partition]!.at(-1)!.owners
  const replicasOf = (key: string) => replicasAt(partitions.of(Buffer.from(key), 0, key.length))
  // Stop a node that is not a replica of partition 0, which WAIT queries when the connection has no writes.
  const dead = [2, 3, 4, 5].find((node) => !replicasAt(0).includes(node))!
  const names = Array.from({ length: 100 }, (_, i) => `key${i}`)
  const [withTwo, withThree] = [true, false].map((has) => names.find((key) => replicasOf(key).includes(dead) === has))
  await cluster.stop(dead)
  const replies = async (...commands: string[]) => (await redisClient(cluster.node(1).server)).all(...commands)

  const incr = "EVAL return(redis.call('incr',ARGV[1]))"
  const undeclared = `${incr} 1 ${withThree} ${withTwo}`
  expect(await replies(`${incr} 0 ${withTwo}`, 'WAIT 2 300')).toEqual([':1', ':1'])
  // The leader returns the first call unexecuted, and the client's node reruns it as a transaction. The second call
  // runs as a transaction from the start.
  expect(await replies(undeclared, 'WAIT 2 300')).toEqual([':2', ':1'])
  expect(await replies(undeclared, 'WAIT 2 300')).toEqual([':3', ':1'])
  expect((await replies('MULTI', undeclared, 'EXEC', 'WAIT 2 300')).slice(2)).toEqual(['*1 :4', ':1'])
  // Load a script on another node and flush it from all the rest, so that node 1 has to fetch it.
  const other = cluster.node(dead === 2 ? 3 : 2).server
  const sha = await (await redisClient(other)).last("SCRIPT LOAD return(redis.call('decr',ARGV[1]))")
  await other.clusterParts!.localMember.peers.callOthers({ about: 'scripts', ...{ to: 'flush' } })
  expect(await replies(`EVALSHA ${sha} 1 ${withThree} ${withTwo}`, 'WAIT 2 300')).toEqual([':3', ':1'])

  const declared = `EVAL return(redis.call('incr',KEYS[1])) 1 ${withThree}`
  expect((await replies('MULTI', declared, 'EXEC', 'WAIT 2 0')).slice(2)).toEqual(['*1 :1', ':2'])
})

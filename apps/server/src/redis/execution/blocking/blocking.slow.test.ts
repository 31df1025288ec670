import { rounds } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { argumentsOf } from '../../../keyspace/command-arguments.js'
import { encodeRedisCommand } from '../../../keyspace/forwarded-command-format.js'
import { RequestError } from '../../../keyspace/request-error.js'
import { runOnce } from '../../../routing/strong/run-once.js'
import { createTestCluster } from '../../../test-cluster/index.js'
import { redisClient } from '../../../testing/redis-client.js'
import { deployments } from '../../../testing/test-node.js'
import { loggedIn, withOwnSecret } from '../../../testing/user-clients.js'

type Client = Awaited<ReturnType<typeof redisClient>>
const pollOptions = { timeout: 30_000 }

/**
 * Sends a blocking command, and resolves once the node counts one more blocked client. `reply` is the command's pending
 * reply.
 */
async function block(admin: Client, client: Client, command: string) {
  const count = async () => Number(/blocked_clients:(\d+)/.exec(await admin.last('INFO clients'))![1])
  const before = await count()
  const reply = client.last(command)
  reply.catch(() => {})
  await expect.poll(count, pollOptions).toBe(before + 1)
  return { reply }
}

async function clusterOf(nodes: number) {
  const cluster = await createTestCluster({ nodes, partitions: 4 })
  onTestFinished(() => cluster.close())
  return cluster
}

describe.each(deployments)('$where', ({ testNode }) => {
  async function start() {
    const { node } = await testNode(withOwnSecret)
    const admin = await redisClient(node)
    return { node, admin, blocked: async (command: string) => block(admin, await redisClient(node), command) }
  }

  test('each kind of command gets what is written later, also from one of several partitions', async () => {
    const { admin, blocked } = await start()
    for (const [waiting, write, wanted] of [
      ['BLPOP a b 0', 'RPUSH b 1', '*2 b 1'],
      ['BRPOP a a 0', 'EVAL return(redis.call("rpush",KEYS[1],2)) 1 a', '*2 a 2'],
      ['BLMPOP 0 2 a b LEFT COUNT 2', 'RPUSH b 3 4', '*2 b *2 3 4'],
      ['BLMOVE a {a}to LEFT LEFT 0', 'RPUSH a 5', '5'],
      ['BLPOP a 0', 'RENAME {a}to a', '*2 a 5'],
      ['BZPOPMIN a b 0', 'ZADD a 1 x', '*3 a x 1'],
      ['BZMPOP 0 2 a b MAX', 'ZADD b 2 y', '*2 b *1 *2 y 2'],
    ] as const) {
      const { reply } = await blocked(waiting)
      await admin.last(write)
      expect(await reply, waiting).toBe(wanted)
    }
    expect(await admin.last('EXISTS a b')).toBe(':0')
  })

  test('a pop in another database finds its element in a later key, and each timeout counts as a call', async () => {
    const { admin } = await start()
    await admin.all('RPUSH b other', 'SELECT 3', 'RPUSH c job')
    expect(await admin.last('BLPOP a b c 0.001')).toBe('*2 c job')
    const calls = async () => Number(/cmdstat_brpop:calls=(\d+)/.exec(await admin.last('INFO commandstats'))?.[1] ?? 0)
    const before = await calls()
    // Repeat until the call is counted on the client's node. In a cluster, that happens only once the node knows that
    // the key is empty. Before that, it forwards BRPOP to the leader, which counts the call in its own statistics.
    await expect
      .poll(async () => [await admin.last('BRPOP b 0.001'), (await calls()) - before], pollOptions)
      .toEqual(['*-1', 1])
  })

  test('a stream is read from its end, by all readers, and by one consumer of a group', async () => {
    const { admin, blocked } = await start()
    await admin.all('XADD s 1-1 old 1', 'XGROUP CREATE s g $')
    const readers = [await blocked('XREAD BLOCK 0 STREAMS s $'), await blocked('XREAD BLOCK 0 STREAMS none s $ $')]
    const consumers = [1, 2].map((i) => `XREADGROUP GROUP g c${i} COUNT 1 BLOCK 0 STREAMS s >`)
    const replies = [(await blocked(consumers[0]!)).reply, (await blocked(consumers[1]!)).reply]
    const added = [await admin.last('XADD s * new 2')]
    for (const { reply } of readers) expect(await reply).toBe(`*1 *2 s *1 *2 ${added[0]} *2 new 2`)
    added.push(await admin.last('XADD s * new 3'))
    expect((await Promise.all(replies)).map((reply) => /\d+-\d+/.exec(reply)![0]).sort()).toEqual(added.sort())
  })

  test('a write makes only the first waiter of each kind run, and the next one after each winner', async () => {
    const { admin, blocked } = await start()
    await admin.all('XGROUP CREATE s g $ MKSTREAM', 'XGROUP CREATE s h $')
    const waits = ['GROUP g NAME COUNT 1', 'GROUP h NAME COUNT 2'].map((how) => `XREADGROUP ${how} BLOCK 0 STREAMS s >`)
    const replies: string[] = []
    for (let i = 0; i < 30; i++)
      for (const wait of [...waits, 'XREAD BLOCK 0 STREAMS s 99'])
        (await blocked(wait.replace('NAME', `c${i}`))).reply.then((reply) => replies.push(reply), Boolean)
    // A node counts the runs on its own keys. test/simulator/database/many-waiters.slow.test.ts counts those in a cluster.
    const runs = async () => {
      const stats = await admin.last('INFO commandstats')
      return [...stats.matchAll(/cmdstat_xread(?:group)?:calls=(\d+)/g)].reduce((sum, [, n]) => sum + Number(n), 0)
    }
    const before = await runs()
    await admin.last('MULTI', 'XADD s 1 f v', 'XADD s 2 f v', 'XADD s 3 f v', 'EXEC')
    await expect.poll(() => replies.length, pollOptions).toBe(3 + 2)
    expect((await runs()) - before).toBeLessThan(60)
    await admin.last('XGROUP DESTROY s g')
    await expect.poll(() => replies.filter((reply) => reply.startsWith('-NOGROUP')).length, pollOptions).toBe(27)
    await admin.last('FLUSHALL')
    await expect.poll(() => replies.length, pollOptions).toBe(60)
  })

  test('a reader with another stream of the wrong type holds up no other reader', async () => {
    const { admin, blocked } = await start()
    await blocked('XREAD BLOCK 0 STREAMS s other 0 0')
    const { reply } = await blocked('XREAD BLOCK 0 STREAMS s 0')
    await admin.all('SET other text', 'XADD s 1-1 f v')
    expect(await reply).toBe('*1 *2 s *1 *2 1-1 *2 f v')
  })

  test('a wait ends with its time, with CLIENT UNBLOCK, and at once inside MULTI or after wrong arguments', async () => {
    const { node, admin } = await start()
    expect(await admin.all('BLPOP a 0.01', 'BRPOPLPUSH a b 0.01', 'BLPOP a -1', 'MULTI', 'BLPOP a 0', 'EXEC')).toEqual([
      ...['*-1', '*-1', '-ERR timeout is negative'],
      ...['+OK', '+QUEUED', '*1 *-1'],
    ])
    expect(await admin.last('BZMPOP 0 0 a MIN')).toBe('-ERR numkeys should be greater than 0')
    const client = await redisClient(node)
    const id = (await client.last('CLIENT ID')).slice(1)
    for (const [how, wanted] of [
      ['TIMEOUT', '*-1'],
      ['ERROR', '-UNBLOCKED client unblocked via CLIENT UNBLOCK'],
    ]) {
      const { reply } = await block(admin, client, 'BLPOP a 0')
      expect(await admin.last('CLIENT LIST')).toMatch(/flags=b .*cmd=blpop/)
      expect(await admin.last(`CLIENT UNBLOCK ${id} ${how}`)).toBe(':1')
      expect(await reply).toBe(wanted)
    }
    expect(await admin.last(`CLIENT UNBLOCK ${id}`)).toBe(':0')
  })

  test('nothing is taken for a client that has left, or has lost its right', async () => {
    const { node, admin } = await start()
    await admin.last('ACL SETUSER ada on nopass ~a +@all')
    const [leaving, ada] = [await redisClient(node), await loggedIn(node, 'ada')]
    await block(admin, leaving, 'BLPOP a 0')
    const { reply } = await block(admin, ada, 'BLPOP a 0')
    leaving.raw.close()
    await admin.last('ACL SETUSER ada resetkeys')
    // The connection is closed without a reply.
    expect(await reply).toBeUndefined()
    await expect.poll(() => admin.last('INFO clients'), pollOptions).toContain('blocked_clients:0')
    expect(await admin.all('RPUSH a 1', 'LLEN a')).toEqual([':1', ':1'])
  })
})

test('a client that waits at a node alone goes on waiting when that becomes a cluster', async () => {
  const cluster = await clusterOf(1)
  const { server } = cluster.node(1)
  const { reply } = await block(await redisClient(server), await redisClient(server), 'BLPOP jobs 0')
  await (await redisClient((await cluster.add()).server)).last('RPUSH jobs 1')
  expect(await reply).toBe('*2 jobs 1')
})

test.each(['before', 'after'])(
  'a pop whose outcome is unknown %s it runs takes one element, or never one',
  async (when) => {
    const { server } = (await clusterOf(2)).node(1)
    const partitions = server.partitions!
    const client = await redisClient(server)
    await client.last('RPUSH jobs 1 2')
    const transact = partitions.transact.bind(partitions)
    let late = async () => {}
    partitions.transact = async (transaction) => {
      partitions.transact = transact
      if (when === 'after') await transact(transaction)
      else late = async () => void (await transact(transaction))
      throw new RequestError('CASKADE_UNCERTAIN', 'the answer is lost')
    }
    const pop = encodeRedisCommand(2, 0, argumentsOf(['lpop', 'jobs']))
    const result = runOnce(server.clusterParts!, {
      keys: [{ key: Buffer.from('jobs'), isRead: true }],
      command: pop,
      shouldGiveUp: () => false,
    })
    if (when === 'after') expect(Buffer.from(await result).toString()).toBe('$1\r\n1\r\n')
    else await expect(result).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
    await late()
    expect(await client.last('LRANGE jobs 0 -1')).toBe(when === 'after' ? '*1 2' : '*2 1 2')
  },
)

test('while leaders are killed, each element goes to one waiting client, and none of them gets an error', async () => {
  const cluster = await clusterOf(3)
  for (let round = 0; round < rounds(5, 1); round++) {
    const leader = cluster.leaderOf('jobs')
    const { server } = cluster.nodes.find((node) => node !== leader)!
    const producer = await redisClient(server)
    const jobs = Array.from({ length: 300 }, (_, i) => `${i}`)
    const received: string[] = []
    let killed: Promise<void> | undefined
    const consumers = Array.from({ length: 8 }, async () => {
      const client = await redisClient(server)
      for (let reply = ''; ;) {
        reply = await client.last('BLPOP jobs 0')
        expect(reply).toMatch(/^\*2 jobs /)
        if (reply.endsWith('end')) return
        if (received.push(reply.split(' ')[2]!) === 100) killed = cluster.kill(leader)
      }
    })
    await producer.last(`RPUSH jobs ${jobs.join(' ')}${' end'.repeat(8)}`)
    await Promise.all(consumers)
    expect(received.sort()).toEqual(jobs.sort())
    await killed
    await cluster.restart(leader)
    await cluster.ready()
  }
})

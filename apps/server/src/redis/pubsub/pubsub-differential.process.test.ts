import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, type RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type CommandArgs, RandomCommands } from '../../testing/random-commands.js'
import { redisClient } from '../../testing/redis-client.js'
import type { RedisProcess } from '../../testing/redis-process.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { createTestCluster, type TestCluster } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'
import { CommandTable } from '../commands/command-table.js'

/** Sends the commands, and returns all replies and messages up to the reply to a final PING. */
async function exchange(client: RespClient, commands: readonly CommandArgs[]): Promise<string[]> {
  client.send(Buffer.concat([...commands, ['PING', 'the end']].map(encodeCommand)))
  const received: string[] = []
  do received.push((await client.replies(1))[0]!)
  while (!received.at(-1)!.includes('the end'))
  return received
}

function randomCommand(random: SeededRandom): CommandArgs {
  const channel = () => random.pick(['a', 'b', 'news.1', 'news.2', Buffer.from([0, 255, 13, 10])])
  const pattern = () => random.pick(['*', 'news.*', '[ab]', 'a', '?', 'news.[^1]'])
  const some = (make: () => string | Buffer) => Array.from({ length: random.below(3) }, make)
  return random.pick<CommandArgs>([
    [random.pick(['SUBSCRIBE', 'unsubscribe', 'UNSUBSCRIBE', 'SSUBSCRIBE', 'SUNSUBSCRIBE']), ...some(channel)],
    [random.pick(['PSUBSCRIBE', 'PUNSUBSCRIBE']), ...some(pattern)],
    ['PUBLISH', channel(), random.pick(['', 'text', channel()])],
    [random.pick(['PUBLISH', 'SPUBLISH']), channel(), ...some(channel)],
    ['PUBSUB', random.pick(['NUMSUB', 'SHARDNUMSUB', 'NUMPAT', 'junk']), ...some(channel)],
    ['PUBSUB', random.pick(['CHANNELS', 'shardchannels']), ...some(pattern)],
    random.pick([['RESET'], ['HELLO', '3'], ['HELLO', '3'], ['HELLO', '2'], ['PING'], ['GET', 'none'], ['EXEC']]),
  ])
}

describe.skipIf(!hasReference).each(['a node alone', 'a cluster'])('%s against redis-server 7', (kind) => {
  let redis: RedisProcess
  let cluster: TestCluster | undefined
  beforeAll(async () => {
    redis = await startReference()
    if (kind === 'a cluster') cluster = await createTestCluster()
  })
  afterAll(async () => {
    await redis?.stop()
    await cluster?.close()
  })

  /** Connects three clients to each server. In the cluster, each client uses a different node. */
  async function connect() {
    const nodes = cluster?.nodes ?? Array(3).fill((await testNode()).node)
    return Promise.all(
      nodes.map(async (node) => ({
        theirs: (await redisClient({ resp: redis })).raw,
        ours: (await redisClient(node)).raw,
      })),
    )
  }

  test('random subscriptions and messages, in RESP2 and RESP3', async () => {
    const pairs = await connect()
    const random = new SeededRandom(1)
    for (let step = 0; step < 1000; step++) {
      const words = randomCommand(random)
      const sender = random.pick(pairs)
      // Redis keeps channels and patterns in hash tables, so their order is arbitrary.
      const hasNoOrder = /unsubscribe$|channels/i.test(words.join(' '))
      const normal = (received: string[]) =>
        (hasNoOrder
          ? received.join('').split('\r\n')
          : received.map((reply) => reply.replace(/id\r\n:\d+|\$\d\r\n7\.2\.\d+/g, ''))
        ).sort()
      for (const pair of new Set([sender, ...(/publish/i.test(String(words[0])) ? pairs : [])])) {
        const commands = pair === sender ? [words] : []
        const [theirs, ours] = await Promise.all([exchange(pair.theirs, commands), exchange(pair.ours, commands)])
        expect(normal(ours), `step ${step}: ${words.join(' ')}`).toEqual(normal(theirs))
      }
    }
  })

  test('random commands cause the same keyspace notifications', async () => {
    const [listener, , writer] = await connect()
    for (const client of Object.values(listener!))
      await exchange(client, [
        ['CONFIG', 'SET', 'notify-keyspace-events', 'KEg$'],
        ['PSUBSCRIBE', '*'],
      ])
    const commands = new RandomCommands(new SeededRandom(2))
    const table = new CommandTable()
    const names = new Set<string>()
    for (let step = 0; step < 3000; step++) {
      const words = commands.next()
      const command = table.findText(String(words[0]))
      const isWanted = command?.name === 'select' || (command?.isWrite && command.runOnKeys !== undefined)
      // Skip 8 MiB values, which are slow, and expiry times that only Redis accepts.
      if (!isWanted || words.some((word) => /^(8388600|\d{16,})$/.test(String(word)))) continue
      await Promise.all(Object.values(writer!).map((client) => client.call(...words)))
      const theirs = (await exchange(listener!.theirs, [])).slice(0, -1)
      const ours = cluster
        ? await listener!.ours.replies(theirs.length)
        : (await exchange(listener!.ours, [])).slice(0, -1)
      // A multi-key deletion is split among several leaders, so its events may arrive in any order.
      if (cluster && /^(del|unlink)$/.test(command.name)) for (const events of [ours, theirs]) events.sort()
      expect(ours, words.join(' ')).toEqual(theirs)
      for (const [, name] of theirs.join('').matchAll(/__keyevent@\d+__:(\w+)/g)) names.add(name!)
    }
    expect([...names].sort().join(' ')).toBe(
      'append copy_to del expire incrby incrbyfloat move_from move_to persist rename_from rename_to set setbit setrange',
    )
  })
})

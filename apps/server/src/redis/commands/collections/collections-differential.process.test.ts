import { rounds, SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster as startCluster } from '../../../test-cluster/index.js'
import { RandomCollectionCommands } from '../../../testing/random-collection-commands.js'
import { hasReference, startReference } from '../../../testing/reference-redis.js'
import { createTestCluster } from '../../../testing/test-cluster.js'
import { testNode } from '../../../testing/test-node.js'

const anyOrder = /^(hgetall|hkeys|hvals|smembers|sinter|sunion|sdiff|[hsz]scan|[hsz]rand\w+|exec|eval)$/i
/** Commands whose replies contain times or storage details. */
const withTimes = /^(xpending|xinfo|exec|eval)$/i

function comparable([name]: readonly string[], given: string): string {
  // Normalise doubles, because Redis does not always print the shortest form: ZSCAN of a large set prints 17 digits.
  const reply = /^(z|exec|eval)/i.test(name!)
    ? given.replace(/(?:\$\d+\r\n|(?<=,))(-?\d+\.\d+(?:e[+-]\d+)?)(?=\r)/g, (_, text) => `${Number(text)}`)
    : given
  const timeless = withTimes.test(name!)
    ? reply.replace(/(?<=(?:idle|inactive|radix-tree-\w+|\$2\r\nc\d)\r\n):\d+|:\d{13}/g, ':some')
    : reply
  return anyOrder.test(name!) ? timeless.split('\r\n').sort().join(' ') : timeless
}

/** Runs a batch of commands. In ARGV, each command is preceded by its argument count. */
const script = `local at, replies = 1, {}
while at <= #ARGV do
  local reply = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  replies[#replies + 1] = type(reply) == 'table' and reply.err and 'failed' or reply
  at = at + ARGV[at] + 1
end
return replies`

/**
 * Generates a batch of commands. Half of the batches use a single collection type, so that their writes are coalesced
 * in one `WriteGroup`.
 */
function nextBatch(commands: RandomCollectionCommands, random: SeededRandom): string[][] {
  const wanted = random.chance(0.5) ? /./ : random.pick([/^(H|DEL|EXP)/, /^(L|R|EXI)/, /^S/, /^Z/, /^X(A|L|T|D|RA)/])
  const batch: string[][] = []
  while (batch.length < 5) batch.push(...[commands.next()].filter(([name]) => wanted.test(name!)))
  return batch
}

/**
 * Replaces a 64-bit LSET index with a 32-bit one that is also out of range, even among a script's arguments. Redis 7.2
 * truncates the index to 32 bits and overwrites an element, whereas Redis 7.0 and Caskade return an error.
 */
const forReference = (words: string[]): string[] =>
  words.map((word, i) =>
    words[i - 2] === 'LSET' && /^(9223372036854775807|-9223372036854775808)$/.test(word) ? '2147483647' : word,
  )

async function expectSameReplies(port: number, seed: number, count: number): Promise<void> {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const clients = await Promise.all([redis.port, port].map((each) => RespClient.connect(each)))
  const random = new SeededRandom(seed)
  const commands = new RandomCollectionCommands(random)
  const differences: string[] = []
  let errors = 0
  for (let done = 0; done < count && differences.length < 10; done += 5) {
    const batch = nextBatch(commands, random)
    if (done === count / 2) batch.unshift(['HELLO', '3'])
    else if (random.chance(0.2)) batch.splice(0, 5, ['MULTI'], ...batch, ['EXEC'])
    else if (random.chance(0.25))
      batch.splice(0, 5, ['EVAL', script, '1', 'h1', ...batch.flatMap((words) => [`${words.length}`, ...words])])
    // Consecutive scripts share a `WriteGroup`.
    else if (random.chance(0.3))
      batch.splice(0, 5, ...batch.map((words) => ['EVAL', script, '1', 'h1', `${words.length}`, ...words]))
    for (const [i, sent] of [batch.map(forReference), batch].entries())
      clients[i]!.send(Buffer.concat(sent.map(encodeCommand)))
    const [theirs, ours] = await Promise.all(clients.map((client) => client.replies(batch.length)))
    for (const [i, words] of batch.entries()) {
      errors += Number(theirs![i]![0] === '-')
      if (words[0] === 'HELLO' || comparable(words, theirs![i]!) === comparable(words, ours![i]!)) continue
      const shown = (text: string) => JSON.stringify(text.replace(/x{100,}/g, 'x…')).slice(0, 700)
      const sent = (words[0] === 'EXEC' ? batch : [words]).map((each) => each.slice(0, 14).join(' ')).join('; ')
      differences.push(`${shown(sent)}\n  redis: ${shown(theirs![i]!)}\n  ours:  ${shown(ours![i]!)}`)
    }
  }
  for (const client of clients) client.close()
  expect(differences.join('\n')).toBe('')
  expect(errors).toBeLessThan(count / 2)
}

test.skipIf(!hasReference)('random commands cause the same keyspace notifications as in redis-server 7', async () => {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const ports = [redis.port, (await testNode()).node.resp.port]
  const connect = () => Promise.all(ports.map((port) => RespClient.connect(port)))
  const [listeners, writers] = [await connect(), await connect()]
  for (const listener of listeners)
    for (const command of ['CONFIG SET notify-keyspace-events EA', 'PSUBSCRIBE *'])
      await listener.call(...command.split(' '))
  const eventsOf = async (listener: RespClient, writer: RespClient, words: string[]) => {
    await writer.call(...words)
    await writer.call('PUBLISH', 'end', '')
    const events: string[] = []
    while (!events.at(-1)?.includes('\r\nend\r\n')) events.push(...(await listener.replies(1)))
    return events
  }
  const commands = new RandomCollectionCommands(new SeededRandom(1))
  const names = new Set<string>()
  for (let step = 0; step < 4000; step++) {
    const words = commands.next()
    // Skip OVERFLOW FAIL: Redis emits no event if a failing BITFIELD extends the value.
    if (words.includes('FAIL')) continue
    const [theirs, ours] = await Promise.all(listeners.map((listener, i) => eventsOf(listener, writers[i]!, words)))
    expect(ours, words.slice(0, 12).join(' ')).toEqual(theirs)
    for (const [, name] of theirs!.join('').matchAll(/__keyevent@0__:([\w-]+)/g)) names.add(name!)
  }
  for (const client of [...listeners, ...writers]) client.close()
  expect(names.size).toBeGreaterThan(35)
})

describe.skipIf(!hasReference).each([1024, 64])(
  'random commands get the same replies as from redis-server 7, with pages of %i bytes',
  (pageBytes) => {
    const usePages = () => {
      vi.stubEnv('CASKADE_TEST_PAGE_BYTES', `${pageBytes}`)
      onTestFinished(() => void vi.unstubAllEnvs())
    }

    test.each(['lsm', 'bitcask'] as const)('at a node alone: %s', async (store) => {
      usePages()
      await expectSameReplies(
        (await testNode({ store, ...(store === 'bitcask' && { collectionCacheBytes: 32 << 10 }) })).node.resp.port,
        pageBytes + store.length,
        rounds(30_000, 3000),
      )
    })

    test('at the leader of all keys', async () => {
      usePages()
      const cluster = await startCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 60_000 } })
      onTestFinished(() => cluster.close())
      await expectSameReplies(cluster.leaderOf('key').port, pageBytes + 1, rounds(10_000, 1500))
    })

    test('at a node of three, with keys of two partitions', async () => {
      usePages()
      const cluster = await createTestCluster()
      onTestFinished(() => cluster.close())
      await expectSameReplies(cluster.nodes[2]!.resp.port, pageBytes, rounds(10_000, 1500))
    })
  },
)

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MemoryStore, openStore, type Store } from '@caskade/engine'
import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { RespServer } from '../../resp/resp-server.js'
import { type BucketKind, multiMasterKind, strongKind } from '../../testing/bucket-kinds.js'
import { type CommandArgs, defaultKeys, RandomCommands } from '../../testing/random-commands.js'
import type { RedisProcess } from '../../testing/redis-process.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { createTestCluster, type TestCluster } from '../../testing/test-cluster.js'

const commandsPerSeed = Number(process.env.CASKADE_TEST_COMMANDS ?? 1500)
const seeds = (process.env.CASKADE_TEST_SEEDS ?? '1,2,3').split(',').map(Number)

/** Commands whose replies may list elements in any order. */
const anyOrder = /^(keys|scan)$/i
/** Commands whose replies contain times, which may differ because one server responds later. */
const timed = /^(ttl|pttl|expiretime|pexpiretime|exec)$/i

const sortedLines = (reply: string) => reply.split('\r\n').sort().join('\n')

function sameTimes(a: string, b: string): boolean {
  const left = a.split('\r\n')
  const right = b.split('\r\n')
  return (
    left.length === right.length &&
    left.every((line, i) => {
      const other = right[i]!
      if (line === other) return true
      if (line[0] !== ':' || other[0] !== ':') return false
      const [x, y] = [Number(line.slice(1)), Number(other.slice(1))]
      return x > 0 && y > 0 && Math.abs(x - y) <= 5000
    })
  )
}

/** Returns whether the replies differ only in a way that docs/reference/resp.md documents. */
function documented(words: CommandArgs, theirs: string, ours: string): boolean {
  const name = String(words[0]).toLowerCase()
  const sub = String(words[1] ?? '').toLowerCase()
  // Caskade rejects expiry times after the year 287396.
  if (/invalid expire time/.test(ours) && words.some((word) => /^\d{16,}$/.test(String(word)))) return true
  // The reference Redis has the same value limit. Caskade adds the name of its setting to the error.
  if (theirs === ours.replaceAll(': a value must have at most 8388608 bytes (setting value-bytes-max)', '')) return true
  // The reference Redis has no replicas.
  if (name === 'wait') return theirs === ':0\r\n' && ours === ':1\r\n'
  if (name === 'randomkey') return theirs[0] === ours[0]
  if (name === 'config' && sub === 'get') return theirs.split('\r\n').length === ours.split('\r\n').length
  // COMMAND, CLIENT and SLOWLOG describe the server itself, which differs from Redis, so compare only the reply type.
  const itself = ['list', 'info', 'docs', ''].includes(sub) && ['command', 'client'].includes(name)
  if (itself || (name === 'slowlog' && /^(len|get)$/.test(sub))) return theirs[0] === ours[0]
  if (name === 'config' && sub === 'set' && /immutable/.test(ours)) return theirs[0] === '-'
  // The two servers may return different numbers of keys for one SCAN call, so compare only the start of the reply.
  if (name === 'scan' && !words.includes('1000')) return theirs.slice(0, 4) === ours.slice(0, 4)
  if (name === 'hello' && ours[0] === theirs[0]) return /^[%*]/.test(ours)
  return false
}

function same(words: CommandArgs, theirs: string, ours: string): boolean {
  if (theirs === ours) return true
  const name = String(words[0])
  if (anyOrder.test(name) && sortedLines(theirs) === sortedLines(ours)) return true
  if (timed.test(name) && sameTimes(theirs, ours)) return true
  return documented(words, theirs, ours)
}

/**
 * Matches commands that a multi-node cluster rejects or answers differently inside MULTI. See docs/reference/resp.md.
 */
const differsInCluster = (words: CommandArgs) => /^(keys|scan|dbsize|randomkey|flush|wait)/i.test(String(words[0]))

/** Whether the kind of bucket explains that this command was refused. */
function mayRefuse(kind: BucketKind, words: CommandArgs, isQueued: boolean): boolean {
  const name = String(words[0])
  const isAtomic =
    /^(watch|rename|renamenx|copy|move|bitop)$/i.test(name) || (/^msetnx$/i.test(name) && words.length > 3)
  return isQueued ? kind.differs('scripts') : isAtomic && kind.differs('transactions')
}

const withOneKey = (commands: CommandArgs[]): CommandArgs[] =>
  commands.map((words) => words.map((word) => (defaultKeys.includes(word as string) ? defaultKeys[0]! : word)))

/** An unknown command, which Redis gets instead of a refused one. It has no effect either, and also aborts a MULTI. */
const refusedCommand: CommandArgs = ['REFUSED']

/** Reads the keys of the databases that the commands select, and ends in database 0. */
const readsOfAllKeys: CommandArgs[] = ['15', '1', '0'].flatMap((database) => [
  ['SELECT', database],
  ['KEYS', '*'],
  ['MGET', ...defaultKeys],
  ...defaultKeys.map((key) => ['PEXPIRETIME', key]),
])

// Use `each`, because `describe.for` would ignore `skipIf`.
describe.skipIf(!hasReference).each([
  ['memory store', strongKind],
  ['lsm store', strongKind],
  ['cluster', strongKind],
  ['multi-master cluster', multiMasterKind],
])('%s against redis-server 7', (subject, kind) => {
  let redis: RedisProcess
  let server: RespServer | undefined
  let port: number
  let store: Store | undefined
  let cluster: TestCluster | undefined
  let directory: string
  const isCluster = subject.endsWith('cluster')

  beforeAll(async () => {
    redis = await startReference()
    directory = mkdtempSync(join(tmpdir(), 'caskade-resp-'))
    if (isCluster) {
      cluster = await createTestCluster({ defaultBucket: kind.name })
      port = cluster.nodes[2]!.resp.port
      return
    }
    store = subject === 'lsm store' ? await openStore(directory) : new MemoryStore()
    server = new RespServer({ store })
    port = (await server.listen(0, '127.0.0.1')).port
  })

  afterAll(async () => {
    await redis?.stop()
    await server?.close()
    await store?.close()
    await cluster?.close()
    rmSync(directory, { recursive: true, force: true })
  })

  for (const protocol of ['2', '3']) {
    test.each(seeds)(`RESP${protocol}, seed %i: the same replies, byte for byte`, async (seed) => {
      const commands = new RandomCommands(new SeededRandom(seed * 2 + Number(protocol)))
      // In a cluster, the second client connects to a node that leads some partitions, and so runs some of the commands
      // without forwarding them. The third only compares the data.
      const pairs = await Promise.all(
        [0, 1, 2].map(async (client) => ({
          theirs: await RespClient.connect(redis.port),
          ours: await RespClient.connect(cluster?.nodes[2 - client]?.resp.port ?? port),
        })),
      )
      const differences: string[] = []
      const run = async (client: number, all: CommandArgs[]) => {
        const { theirs, ours } = pairs[client]!
        // Skip 8 MiB values in a cluster. On a busy machine they take seconds, and other commands for the same key
        // would time out.
        const short = isCluster ? all.filter((words) => !words.includes('8388600')) : all
        // Send AUTH with a user name only at the start of a batch: Redis 7.2 does not answer a failed login while
        // earlier replies are unsent.
        const batch = short.filter((words, i) => i === 0 || !/^auth$/i.test(String(words[0])) || words.length !== 3)
        ours.send(Buffer.concat(batch.map(encodeCommand)))
        const actual = await ours.replies(batch.length)
        const isRefused = (i: number): boolean =>
          actual[i]?.startsWith('-WRONGBUCKET ') === true && mayRefuse(kind, batch[i]!, batch[0]![0] === 'MULTI')
        theirs.send(Buffer.concat(batch.map((words, i) => encodeCommand(isRefused(i) ? refusedCommand : words))))
        const expected = await theirs.replies(batch.length)
        for (const [i, words] of batch.entries()) {
          if (isRefused(i) || same(words, expected[i] ?? '(closed)', actual[i] ?? '(closed)')) continue
          const queued = words[0] === 'EXEC' ? JSON.stringify(batch.map((each) => each.map(String))) : ''
          differences.push(
            `${JSON.stringify(words.map(String))} ${queued}\n` +
              `  redis: ${JSON.stringify(expected[i])}\n  ours:  ${JSON.stringify(actual[i])}`,
          )
        }
        // Later commands may overwrite what a refused one has changed, so compare the data at once.
        if (batch.some((_, i) => isRefused(i))) await run(2, readsOfAllKeys)
      }
      for (const client of [0, 1]) await run(client, [['HELLO', protocol]])
      await run(0, [['FLUSHALL']])
      for (let done = 0; done < commandsPerSeed && differences.length < 10;) {
        const batch: CommandArgs[] = []
        const client = commands.random.chance(0.2) ? 1 : 0
        if (commands.random.chance(0.1)) {
          const key = commands.key()
          await run(client, [commands.random.chance(0.5) ? ['SET', key, 'watched'] : ['DEL', key], ['WATCH', key]])
          if (commands.random.chance(0.3))
            await run(1 - client, [
              ['SET', key, 'between'],
              ['DEL', key],
            ])
          if (commands.random.chance(0.5)) await run(1 - client, [commands.next()])
        }
        if (commands.random.chance(0.15)) {
          const transaction = commands.transaction().filter((words) => !isCluster || !differsInCluster(words))
          batch.push(
            ...(kind.differs('scripts') && commands.random.chance(0.7) ? withOneKey(transaction) : transaction),
          )
        } else for (let i = 0; i < 20; i++) batch.push(commands.next())
        await run(client, batch)
        done += batch.length
      }
      await run(2, readsOfAllKeys)
      for (const { theirs, ours } of pairs) {
        theirs.close()
        ours.close()
      }
      expect(differences.join('\n')).toBe('')
    })
  }

  const int64Max = 2n ** 63n - 1n
  const aroundLimits = [int64Max, -int64Max - 1n, int64Max / 1000n, -int64Max / 1000n]
  const amounts = aroundLimits.flatMap((limit) => [-2n, -1n, 0n, 1n, 2n].map((step) => String(limit + step)))
  test.each([
    ...['EXPIRE', 'PEXPIRE', 'EXPIREAT', 'PEXPIREAT'].map((name) => `${name} key AMOUNT`),
    ...['SETEX', 'PSETEX'].map((name) => `${name} key AMOUNT new`),
    ...['EX', 'PX', 'EXAT', 'PXAT'].flatMap((option) => [`SET key new ${option} AMOUNT`, `GETEX key ${option} AMOUNT`]),
  ])('%s around the limits of 64 bits', async (form) => {
    const clients = [await RespClient.connect(redis.port), await RespClient.connect(port)]
    for (const amount of amounts) {
      const command = form.replace('AMOUNT', amount).split(' ')
      const [theirs, ours] = await Promise.all(
        clients.map(async (client) => {
          await client.call('SET', 'key', 'old')
          return { reply: await client.call(...command), exists: await client.call('EXISTS', 'key') }
        }),
      )
      const replies = `${command.join(' ')}: ${theirs!.reply} ${ours!.reply}`
      expect(same(command, theirs!.reply, ours!.reply), replies).toBe(true)
      expect(ours!.exists, command.join(' ')).toBe(theirs!.exists)
    }
    for (const client of clients) client.close()
  })

  const repliesTo = (text: string) =>
    Promise.all(
      [redis.port, port].map(async (to) => {
        const client = await RespClient.connect(to)
        client.send(text.replaceAll(' ', '\r\n'))
        client.socket.end()
        return client.untilClosed()
      }),
    )

  test('a value over the limit: the reply of Redis, followed by the name of the setting', async () => {
    const [theirs, ours] = await repliesTo('*1 $8388609 ')
    const more = ': a value must have at most 8388608 bytes (setting value-bytes-max), got 8388609'
    expect(ours).toBe(theirs!.replace('\r\n', `${more}\r\n`))
  })

  test.each([
    '*3 $3 SET $1 x $1 ',
    '*-10 *1 $4 PING *1 $4 QUIT ',
    '*3000000000 ',
    '*blabla ',
    '*1 $blabla ',
    '*1 $-10 ',
    '*1 $2000000000 ',
    '*1 x ',
    '*3 $3 SET $1 x #1 y ',
    '*2 $4 PING $1 ',
    '*1 $4 QUIT *1 $4 PING ',
    '*1 $0  *1 $4 QUIT ',
    '*0 *1 $4 QUIT ',
    'PING QUIT ',
    '"PING ',
    "'PING ",
    '"PING"x ',
    `${'x'.repeat(70_000)}`,
    `*${'1'.repeat(70_000)}`,
    `*1 $${'1'.repeat(70_000)}`,
    '*+1 $4 PING ',
    '*01 $4 PING ',
    '*1 $04 PING ',
    '*1 $ PING ',
    '* ',
    'POST / HTTP/1.1 ',
    'GET a b Host: x ',
    '  QUIT ',
    '  QUIT ',
    'client\treply\toff QUIT ',
  ])('raw bytes %#: the same reply until the connection closes', async (text) => {
    const [theirs, ours] = await repliesTo(text)
    expect(ours).toBe(theirs)
  })

  test('COMMAND INFO is the same for each command', async () => {
    const [theirs, ours] = [await RespClient.connect(redis.port), await RespClient.connect(port)]
    const names = (await ours.call('COMMAND', 'LIST')).split('\r\n').filter((line) => /^[a-z]/.test(line))
    expect(names.length).toBeGreaterThan(100)
    // Skip these commands. Redis's COMMAND INFO adds free-text notes to their key specs, or lists shard channels there.
    const others = ['set', 'getex', 'eval', 'eval_ro', 'spublish', 'ssubscribe', 'sunsubscribe']
    others.push('bitfield', 'pfcount', 'xadd', 'sort', 'sort_ro')
    // Caskade reports the key positions of these commands as "unknown", so clients use COMMAND GETKEYS.
    others.push('xread', 'xreadgroup')
    // Redis directs cluster clients to send these commands to all nodes. In Caskade, one node changes the users
    // cluster-wide.
    others.push('acl|setuser', 'acl|deluser', 'acl|save')
    // Redis has SENTINEL only in a process that serves no keys.
    const isOwn = (name: string) => name.startsWith('caskade.') || name.startsWith('sentinel')
    const differences: string[] = []
    for (const name of names.filter((one) => !others.includes(one) && !isOwn(one))) {
      const [expected, actual] = await Promise.all([theirs, ours].map((client) => client.call('COMMAND', 'INFO', name)))
      // Ignore subcommands: Caskade has fewer, and lists them in a different order.
      const withoutSubcommands = (reply: string) =>
        reply.replace(/\*10\r\n[\s\S]*?$/, (all) => all.slice(0, all.indexOf('*10\r\n', 5) >>> 0))
      // Flags and categories may be in a different order.
      const normal = (reply: string) =>
        withoutSubcommands(reply)
          .replace(/[*~]\d+\r\n$/, '')
          .split('\r\n')
          .sort()
          .join(' ')
      if (normal(expected!) !== normal(actual!))
        differences.push(`${name}\n  redis: ${normal(expected!)}\n  ours:  ${normal(actual!)}`)
    }
    expect(differences.join('\n')).toBe('')
    theirs.close()
    ours.close()
  })
})

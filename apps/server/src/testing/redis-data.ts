import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SeededRandom } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { onTestFinished } from 'vitest'
import { RedisConnection, type RedisReply } from '../cli/files/redis-connection.js'
import { parseInfoMap, parseScore } from '../cli/move-in/value-pages.js'
import { type Argument, counterMax } from '../rdb/rdb-format.js'
import { RandomCollectionCommands } from './random-collection-commands.js'
import { cachedRedis, majorOf, RedisProcess, type RedisSettings, redisMajor, valkeyMajor } from './redis-process.js'

/* Helpers for tests that move data between Redis and a Caskade node. */

export const hasRedis: boolean = redisMajor() === 7

export const redis8 = { name: 'Redis 8', program: cachedRedis('8'), isInstalled: majorOf(cachedRedis('8')) === 8 }
export const valkey = { name: 'Valkey', program: 'valkey-server', isInstalled: valkeyMajor() >= 9 }

/** The servers to import from, as cases for `describe.for`. */
export const sourcePrograms = [{ name: 'Redis 7', program: 'redis-server', isInstalled: hasRedis }, redis8, valkey]

export const redisFixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/redis/${name}`, import.meta.url))

/** A connection to Redis or a Caskade node, which is closed after the test. */
export class TestLink extends RedisConnection {
  readonly name = 'the server'
  readonly #port: number

  constructor(port: number) {
    super(60_000)
    this.#port = port
    onTestFinished(() => this.close())
  }

  protected open(): Promise<RespClient> {
    return RespClient.connect(this.#port)
  }

  protected async handshake(): Promise<void> {}

  /** Runs commands, each given as a space-separated string, in one pipeline. */
  run(...lines: string[]): Promise<RedisReply[]> {
    return this.pipeline(lines.map((line) => line.split(' ')))
  }
}

/** Starts a Redis or Valkey server to import from, which is stopped after the test. */
export async function startSource(settings: RedisSettings = {}, program?: string) {
  const redis = await RedisProcess.start({ 'repl-diskless-sync-delay': 0, ...settings }, program)
  onTestFinished(() => redis.stop())
  const link = new TestLink(redis.port)
  const save = async () => {
    await link.call('SAVE')
    return join(redis.directory, 'dump.rdb')
  }
  return { redis, link, save, url: `redis://127.0.0.1:${redis.port}` }
}

/** Integers and string lengths at the boundaries between Redis's encodings. */
const edgeValues: Argument[] = [
  ...[0n, 12n, 13n, 127n, 128n, 4095n, 4096n, 32767n, 32768n, 2n ** 23n, 2n ** 31n, 2n ** 63n - 1n].flatMap((n) => [
    `${n}`,
    `${-n - 1n}`,
  ]),
  ...[0, 63, 64, 126, 253, 254, 4095, 4096, 16_377, 16_384].map((length) => 'x'.repeat(length)),
  '007',
  Buffer.of(0, 255, 13, 10),
]

/**
 * Whether the command is an LSET with an index beyond 32 bits. Valkey 9.1 truncates the index and changes an element,
 * whereas Redis 7.0 and Caskade return an error.
 */
const hasLongIndex = ([name, , index]: Argument[]): boolean =>
  name === 'LSET' && Math.abs(Number(`${index}`)) >= 2 ** 31

/** Generates writes of all data types across three databases. Some of the writes fail. */
export class RandomWrites {
  readonly #random: SeededRandom
  readonly #collections: RandomCollectionCommands

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#collections = new RandomCollectionCommands(this.#random)
  }

  next(count: number): Argument[][] {
    return Array.from({ length: count }, () => (this.#random.chance(0.6) ? [this.#collectionCommand()] : this.#other()))
      .flat()
      .filter((args) => !hasLongIndex(args))
  }

  #collectionCommand(): Argument[] {
    const args = this.#collections.next()
    // Make XSETID use the newest stream id. Redis 7.0 accepts an id below that of a deleted entry, but the other
    // servers do not.
    if (args[0] === 'XSETID') args[2] = `${this.#collections.newest}`
    // Keep ENTRIESADDED below `counterMax`, because an import lowers a larger value with a warning.
    // rdb-files.process.test.ts covers that case.
    if (args[3] === 'ENTRIESADDED' && Number(args[4]) > counterMax) args[4] = `${counterMax / 2}`
    return args
  }

  #other(): Argument[][] {
    const random = this.#random
    const [value, n] = [random.pick(edgeValues), random.below(8)]
    const integer = `${random.pick([1, -1]) * random.below(1000) * 1000 ** random.below(1 + (n % 5))}`
    const either = n < 4 ? integer : value
    const score = random.pick([integer, `${integer}.1`, '1e300', '-inf', '2.5e-300'])
    const key = Buffer.of(107, 255, n)
    return random.pick<Argument[][]>([
      [['SELECT', random.pick(['0', '0', '1', '15'])]],
      [['SET', key, value]],
      [['SET', key, integer, random.pick(['EX', 'PX']), '90000000']],
      [['SETEX', `text:${n}`, '100000', value]],
      [['GETEX', key, ...random.pick([['PERSIST'], ['EX', '200000']])]],
      [['INCRBYFLOAT', key, '0.1']],
      [['RPUSH', `list:${n}`, either]],
      [['SADD', `set:${n}`, either]],
      [['HSET', `hash:${n}`, integer, either]],
      [['ZADD', `zset:${n}`, score, either]],
      [['XADD', `stream:${n}`, ...random.pick([[], ['MAXLEN', '~', '5', 'LIMIT', '100']]), '*', `f${n % 2}`, either]],
      [['SPOP', `set:${n}`]],
      [['PEXPIRE', `${random.pick(['list', 'set', 'hash', 'zset', 'stream'])}:${n}`, '90000000', 'NX']],
      [['MULTI'], ['INCR', 'count'], ['RPUSH', 'log', integer], ['EXEC']],
      [
        [
          'EVAL',
          "redis.call('incr', KEYS[1]) redis.call('append', KEYS[2], redis.call('time')[2])",
          '2',
          'count',
          'times',
        ],
      ],
    ])
  }
}

const plain = (reply: RedisReply | undefined): unknown =>
  Array.isArray(reply) ? reply.map(plain) : Buffer.isBuffer(reply) ? reply.toString('latin1') : reply
const pairsOf = (items: unknown[]) => items.flatMap((item, i) => (i % 2 === 0 ? [[item, items[i + 1]]] : []))

function streamIn(reply: RedisReply, isExact: boolean): unknown {
  const stream = parseInfoMap(reply)
  const groups = (stream.groups as RedisReply[]).map(parseInfoMap).map((group) => ({
    name: plain(group.name),
    last: plain(group['last-delivered-id']),
    pending: (plain(group.pending) as unknown[][]).map(([id, consumer, , count]) => [id, consumer, isExact && count]),
    read: isExact && group['entries-read'],
    consumers: isExact && (group.consumers as RedisReply[]).map((consumer) => plain(parseInfoMap(consumer).name)),
  }))
  return [
    ...['entries', 'last-generated-id', 'entries-added', 'max-deleted-entry-id'].map((name) => plain(stream[name])),
    groups,
  ]
}

/**
 * Reads a server's entire content without using the code under test. If `isExact` is false, omits the stream details
 * that Redis does not replicate exactly.
 */
export async function contentOf(
  port: number,
  { isExact = true, databases = 16 } = {},
): Promise<Record<string, unknown>> {
  const link = new TestLink(port)
  const content: Record<string, unknown> = {}
  for (let database = 0; database < databases; database++) {
    const [, keys] = (await link.run(`SELECT ${database}`, 'KEYS *')) as [unknown, Buffer[]]
    const read = async (key: Buffer) => {
      const [type, expiresAt] = (
        await link.pipeline([
          ['TYPE', key],
          ['PEXPIRETIME', key],
        ])
      ).map(plain)
      const all = async (name: string, ...more: string[]) => plain(await link.call(name, key, ...more)) as Buffer[]
      const values: Record<string, () => Promise<unknown>> = {
        string: () => all('GET'),
        list: () => all('LRANGE', '0', '-1'),
        set: async () => (await all('SMEMBERS')).sort(),
        hash: async () => pairsOf(await all('HGETALL')).sort(),
        zset: async () =>
          pairsOf(await all('ZRANGE', '0', '-1', 'WITHSCORES')).map(([member, score]) => [
            member,
            parseScore(score as Buffer) + 0,
          ]),
        stream: async () => streamIn(await link.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0'), isExact),
      }
      content[`${database} ${plain(key)}`] = { type, expiresAt, value: await values[type as string]!() }
    }
    await Promise.all(keys.map(read))
  }
  link.close()
  return content
}

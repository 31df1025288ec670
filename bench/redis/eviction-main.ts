import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Random } from '@caskade/loadgen'
import { encodeCommand, RespClient, Zipfian } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { option, rounded, startBench, sum, temporaryDirectory } from '../runner/index.js'
import { startRedis } from './measured-server.js'

const { options, report, save } = startBench('eviction', {
  keys: option.count(100_000, 'that fit within the limit'),
  times: option.count(10, 'the limit is written'),
  seconds: option.amount(30, 'after the last write'),
})
const { keys, times, seconds } = options

const recordBytes = 512
const random = new Random(1)
const noise = Buffer.from(Array.from({ length: 1 << 22 }, () => random.below(256)))
const keyOf = (n: number): string => `key:${(Math.imul(n, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0')}`
const bytesOf = (n: number): Buffer => noise.subarray((n * 4099) % 4e6).subarray(0, recordBytes - 12)
const limitOf = (count: number) => ({ maxmemory: count * recordBytes, maxmemoryPolicy: 'allkeys-lru' }) as const
const range = (length: number, from = 0): number[] => Array.from({ length }, (_, i) => from + i)
const countAt = async (client: RespClient): Promise<number> => Number((await client.call('DBSIZE')).slice(1))

const diskBytes = (directory: string): number =>
  sum(
    readdirSync(directory, { recursive: true }).map(
      (name) => 512 * (statSync(join(directory, `${name}`), { throwIfNoEntry: false })?.blocks ?? 0),
    ),
  )

async function send(client: RespClient, name: 'GET' | 'SET', numbers: readonly number[]): Promise<string[]> {
  client.send(
    Buffer.concat(numbers.map((n) => encodeCommand([name, keyOf(n), ...(name === 'SET' ? [bytesOf(n)] : [])]))),
  )
  const replies = await client.replies(numbers.length)
  const error = replies.find((reply) => reply.startsWith('-'))
  if (error !== undefined) throw new Error(error)
  return replies
}

async function burst(
  subject: string,
  directory: string,
  writers: readonly ((numbers: number[]) => Promise<unknown>)[],
  count: () => Promise<number>,
): Promise<void> {
  let [next, diskMaxBytes] = [0, 0]
  const measureDisk = () => (diskMaxBytes = Math.max(diskMaxBytes, diskBytes(directory)))
  const timer = setInterval(measureDisk, 500)
  const beganMs = performance.now()
  await Promise.all(
    writers.map(async (write) => {
      while (64 * next < times * keys) await write(range(64, 64 * next++))
    }),
  )
  const opsPerSec = Math.round((1000 * times * keys) / (performance.now() - beganMs))
  const [atEnd] = await Promise.all([count(), delay(1000 * seconds)])
  clearInterval(timer)
  const live = { liveAtEnd: rounded(atEnd / keys), liveLater: rounded((await count()) / keys) }
  report({ bench: 'eviction-burst', subject, opsPerSec, ...live, diskMaxBytes: measureDisk() })
}

const cachedKeys = keys / 4

/** Reads of ten times as many keys as fit, and a write after each miss. The first half warms the cache up. */
async function hits(client: RespClient): Promise<{ hitPercent: number; keys: number }> {
  const zipfian = new Zipfian(new Random(2), 10 * cachedKeys)
  const batches = Math.ceil(cachedKeys / 4)
  const counts: number[] = []
  let misses = 0
  for (let batch = -batches; batch < batches; batch++) {
    const numbers = range(32).map(() => zipfian.next())
    const replies = await send(client, 'GET', numbers)
    const missed = numbers.filter((_, i) => replies[i] === '$-1\r\n')
    if (missed.length > 0) await send(client, 'SET', missed)
    if (batch < 0) continue
    misses += missed.length
    if (batch % Math.ceil(batches / 25) === 0) counts.push(await countAt(client))
  }
  client.close()
  return { hitPercent: rounded(100 - (100 * misses) / (32 * batches)), keys: Math.round(sum(counts) / counts.length) }
}

/** Its limit is the memory that it takes with so many keys. */
async function redisHits(count: number): ReturnType<typeof hits> {
  await using redis = await startRedis(['--appendonly', 'no', '--maxmemory-policy', 'allkeys-lru'])
  const client = await RespClient.connect(redis.port)
  for (let n = 0; n < count; n += 32) await send(client, 'SET', range(32, n))
  await client.call('CONFIG', 'SET', 'maxmemory', /used_memory:(\d+)/.exec(await client.call('INFO', 'memory'))![1]!)
  await client.call('FLUSHALL')
  return await hits(client)
}

{
  using directory = temporaryDirectory()
  await using db = await open(directory.path, limitOf(keys))
  const write = async (numbers: number[]) => {
    for (const n of numbers) await db.put(keyOf(n), bytesOf(n))
  }
  await burst('open()', directory.path, [write], async () => (await db.keys().toArray()).length)
}
for (const nodes of [1, 3]) {
  const subject = nodes === 1 ? 'caskade' : `caskade-${nodes}`
  await using cluster = await startCaskadeCluster(nodes, 0, { ...limitOf(cachedKeys), requestTimeoutMs: 60_000 })
  const connect = (i: number) => RespClient.connect(cluster.processes[i % nodes]!.ports.resp)
  const own = await hits(await connect(0))
  const peer = await redisHits(own.keys)
  report({ bench: 'eviction-hits', subject, ...own, peerHitPercent: peer.hitPercent, peerKeys: peer.keys })
  const clients = await Promise.all(range(12).map(connect))
  await clients[0]!.call('CONFIG', 'SET', 'maxmemory', `${limitOf(keys).maxmemory}`)
  const writers = clients.map((client) => (numbers: number[]) => send(client, 'SET', numbers))
  await burst(subject, cluster.processes[0]!.directory, writers, () => countAt(clients[0]!))
  for (const client of clients) client.close()
}
save({ keys, times, seconds, recordBytes })

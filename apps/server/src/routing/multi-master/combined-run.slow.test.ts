import type { KeyResult } from '@caskade/cluster/internal'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const buckets = {
  'lww:': {},
  'siblings:': { rule: 'siblings' },
  'ttl:': { ttlSeconds: 100_000 },
  'all:': { r: 2, w: 3 },
  'small:': { r: 1, w: 1 },
  'reads:': { r: 3, w: 2 },
}
let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 2, config: { requestTimeoutMs: 60_000 } })
  for (const [prefix, settings] of Object.entries(buckets))
    expect((await bucketClient(cluster.node(1)).create(prefix, settings)).status).toBe(200)
  await cluster.ready()
})
afterAll(() => cluster?.close())
afterEach(() => void vi.restoreAllMocks())

/** Connects to node 1, and counts that node's quorum reads and writes from then on. */
async function connect() {
  const client = await redisClient(cluster.node(1).server)
  // A connection begins with few commands in flight.
  await client.all(...Array<string>(100).fill('GET lww:none'))
  const { multiMaster } = cluster.node(1).server.clusterParts!
  const submitWrite = multiMaster.submitWrite.bind(multiMaster)
  const [reads, writes] = [vi.spyOn(multiMaster, 'sendRead'), vi.spyOn(multiMaster, 'submitWrite')]
  const counts = () => ({ reads: reads.mock.calls.length, writes: writes.mock.calls.length })
  return { ...client, writes, submitWrite, counts }
}

const clientRead = (key: string, level = '') => ['CASKADE.READ', key, level, '']
const clientWrite = (key: string, action: string, value: string, { ttl = '0', condition = '', level = '' } = {}) => [
  ...['CASKADE.WRITE', key, action, value, ttl, condition],
  ...[level, '', '', '0', '0'],
]
const pipelineOf = (commands: readonly string[][]) => Buffer.concat(commands.map((each) => encodeCommand(each)))

/** Returns the version and context in a reply of CASKADE.READ. */
function recordOf(reply: string): { version: string; context: Buffer } {
  const [, version, context] = /^\*1\r\n\*5\r\n:(\d+)\r\n:\d+\r\n:\d+\r\n\$\d+\r\n\w*\r\n\$\d+\r\n(.*)\r\n$/s.exec(
    reply,
  )!
  return { version: version!, context: Buffer.from(context!, 'latin1') }
}

function randomCommand(random: SeededRandom, key: string, other: string): string[] {
  const value = `${random.below(1000)}`
  const future = `${4e12 + random.below(1000)}`
  const common = [['GET', key], ['SET', key, value], clientRead(key), clientWrite(key, '1', value), ['DEL', key]]
  const rare = [
    ['SET', key, value, 'PXAT', random.pick([future, '1', `${2 ** 50}`])],
    ['SET', key, value, 'KEEPTTL'],
    ['SET', key, value, 'NONSENSE'],
    ['SET', key, value, 'NX'],
    ['PEXPIRETIME', key],
    ['PEXPIREAT', key, future],
    ['STRLEN', key],
    ['GETRANGE', key, 'x', '1'],
    ['EXISTS', key],
    ['INCR', key],
    ['MGET', key, other],
    clientRead(key, random.pick(['all', 'quorum', '2', '9'])),
    clientWrite(key, 'delete', ''),
    clientWrite(key, '1', value, { ttl: 'keep' }),
    clientWrite(key, 'nonsense', value),
    clientWrite(key, '1', value, { level: 'all' }),
  ]
  return random.pick(random.chance(0.6) ? common : rare)
}

/** Removes what differs between two keys: contexts, and the digits of versions and of default expiry times. */
function comparable([name]: readonly string[], reply: string): string {
  if (name === 'CASKADE.WRITE') return reply.replace(/^:[1-9]\d+/, ':version')
  const lines = reply.split('\r\n')
  const shown = name === 'CASKADE.READ' && lines.length > 3 ? lines.slice(0, 7).with(2, ':version') : lines
  return shown.join(' ').replace(/:[12]\d{12} /, ':default ')
}

test.each(['lww:', 'siblings:', 'ttl:', 'reads:'])('a pipeline acts like single commands in %s', async (prefix) => {
  const { raw } = await connect()
  for (let seed = 1; seed <= rounds(20, 2); seed++) {
    const run = async (name: string, depth: number): Promise<string[]> => {
      const random = new SeededRandom(seed)
      const keys = [0, 0, 0, 1].map((number) => `${prefix}${name}-${seed}-${number}`)
      const commands = Array.from({ length: 100 }, () => randomCommand(random, random.pick(keys), keys[3]!))
      const replies: string[] = []
      for (let at = 0; at < commands.length; at += depth) {
        raw.send(pipelineOf(commands.slice(at, at + depth)))
        replies.push(...(await raw.replies(depth)))
      }
      for (const key of keys) replies.push(await raw.call(...commands[commands.push(clientRead(key, 'all')) - 1]!))
      return commands.map((command, i) => `${command[0]} ${comparable(command, replies[i]!)}`)
    }
    expect(await run('piped', 50), `seed ${seed}`).toEqual(await run('single', 1))
  }
})

test.for([
  ['lww:', 'GET GET GET GET', { reads: 1, writes: 0 }],
  ['lww:', 'EXISTS TTL GET EXISTS', { reads: 1, writes: 0 }],
  ['lww:', 'GET SET GET SET GET SET GET GET', { reads: 1, writes: 1 }],
  ['lww:', 'SET GET SET GET SET GET', { reads: 0, writes: 2 }],
  ['siblings:', 'GET SET GET SET GET SET GET GET', { reads: 1, writes: 1 }],
  ['siblings:', 'SET GET SET GET SET GET', { reads: 0, writes: 2 }],
  ['siblings:', 'GET DUMP GET', { reads: 2, writes: 0 }],
  ['small:', 'GET GET GET GET', { reads: 1, writes: 0 }],
  ['small:', 'SET GET GET SET SET', { reads: 1, writes: 3 }],
  ['reads:', 'SET GET GET SET SET', { reads: 1, writes: 3 }],
] as const)('in %s, %s needs %o', async ([prefix, names, expected]) => {
  const { all, counts } = await connect()
  await all(...names.split(' ').map((name) => `${name} ${prefix}counted${name === 'SET' ? ' v' : ''}`))
  expect(counts()).toEqual(expected)
})

test('reads share a result only at the same level, and up to a size', async () => {
  const { raw, read, all, counts } = await connect()
  raw.send(pipelineOf(['one', 'one', '', '', 'all', '3', '3', '2'].map((level) => clientRead('lww:levels', level))))
  await read(8)
  expect(counts().reads).toBe(5)
  await all(`SET lww:large ${'x'.repeat(1 << 20)}`)
  await all(...Array<string>(100).fill('GET lww:levels'))
  const before = counts().reads
  await all(...Array<string>(10).fill('STRLEN lww:large'))
  expect(counts().reads - before).toBe(2)
})

test.each([
  ['lww:', { hasContext: false, replacesAll: false }],
  ['siblings:', { hasContext: false, replacesAll: true }],
])('in %s, combined writes are replicated as %j', async (prefix, expected) => {
  const { all } = await connect()
  const key = `${prefix}last`
  await all(`SET ${key} a`)
  const submitted = vi.spyOn(cluster.node(1).server.clusterParts!.localMember.node.requests, 'submit')
  await all(`GET ${key}`, `SET ${key} b`, `SET ${key} c`)
  const sent = submitted.mock.calls.flatMap(([request]) =>
    request.type === 'put' || request.type === 'delete'
      ? { hasContext: request.context !== undefined, replacesAll: request.replacesAll }
      : [],
  )
  expect(sent).toEqual([expected])
})

test('under lww, each read in combined writes returns the context of the replicated write', async () => {
  const { raw } = await connect()
  const key = 'lww:contexts'
  raw.send(pipelineOf([['GET', key], ['SET', key, 'a'], clientRead(key), ['SET', key, 'b'], clientRead(key)]))
  const replies = await raw.replies(5)
  const [early, late] = [recordOf(replies[2]!).context, recordOf(replies[4]!).context]
  expect(late.length).toBeGreaterThan(0)
  expect(early).toEqual(late)
})

test('writes with a context are not combined, so each leaves its own sibling', async () => {
  const { raw, read, counts } = await connect()
  const key = 'siblings:concurrent'
  raw.send(
    pipelineOf([['GET', key], ...['a', 'b', 'c'].map((each) => clientWrite(key, '1', each, { condition: '@' }))]),
  )
  await read(4)
  expect(counts().writes).toBe(3)
  expect((await bucketClient(cluster.node(2)).get(key)).body.siblings).toHaveLength(3)
})

test('with keyspace events, every write is made', async () => {
  const { all, raw, counts } = await connect()
  await raw.call('CONFIG', 'SET', 'notify-keyspace-events', 'KA')
  onTestFinished(async () => void (await raw.call('CONFIG', 'SET', 'notify-keyspace-events', '')))
  await all('SET lww:events 1', 'SET lww:events 2', 'SET lww:events 3')
  expect(counts().writes).toBe(3)
})

test.each(['lww:', 'siblings:'])('in %s, only the version of the last write satisfies a condition', async (prefix) => {
  const { raw } = await connect()
  const key = `${prefix}versions`
  raw.send(
    pipelineOf([clientRead(key), ...['a', 'b'].flatMap((each) => [clientWrite(key, '1', each), clientRead(key)])]),
  )
  const [, first, firstRead, last, lastRead] = await raw.replies(5)
  const [replaced, current] = [recordOf(firstRead!), recordOf(lastRead!)]
  expect([first, last]).toEqual([`:${replaced.version}\r\n`, `:${current.version}\r\n`])
  expect(await raw.call(...clientRead(key))).toBe(lastRead)
  expect(await raw.call(...clientWrite(key, '1', 'c', { condition: replaced.version }))).toBe(':-1\r\n')
  expect(await raw.call(...clientWrite(key, '1', 'c', { condition: current.version }))).toMatch(/^:[1-9]/)
})

test('a context from a pipeline replaces the siblings that its read has seen, and no others', async () => {
  const { raw, all } = await connect()
  const http = bucketClient(cluster.node(2))
  const key = 'siblings:contexts'
  for (const value of ['x', 'y']) await http.set(key, value)
  raw.send(pipelineOf([['GET', key], ['SET', key, 'a'], clientRead(key), ['SET', key, 'b'], clientRead(key)]))
  const replies = await raw.replies(5)
  const writeOver = async (reply: string) => {
    const { body } = await http.set(key, 'c', recordOf(reply).context.toString('base64url'))
    return body.siblings?.length ?? 1
  }
  expect(await writeOver(replies[2]!)).toBe(2)
  expect(await writeOver(replies[4]!)).toBe(2)
  expect(await all(`GET ${key}`, `SET ${key} d`, `DEL ${key}`)).toEqual(['c', '+OK', ':1'])
  expect((await http.get(key)).status).toBe(404)
})

const steps = (key: string) =>
  ['GET', 'GET', 'SET a', 'GET', 'SET b', 'GET'].map((each) => each.replace(/^\w+/, `$& ${key}`))

test('a late replica delays combined commands, and does not fail them', async () => {
  const { all, writes, submitWrite } = await connect()
  onTestFinished(() => cluster.heal())
  const late = [2, 3].find((number) => number !== cluster.leaderOf('all:late').number)!
  const results: KeyResult[] = []
  writes.mockImplementation((bucket, key, write, deadlineMs, done) => {
    cluster.partition(late, { silent: true })
    submitWrite(bucket, key, write, deadlineMs, (result) => results.push(result) && done(result))
  })
  let isAnswered = false
  const replies = all(...steps('all:late')).finally(() => (isAnswered = true))
  const { get } = bucketClient(cluster.node(1))
  await expect.poll(async () => (await get('all:late?consistency=one')).text, { timeout: 10_000 }).toContain('b')
  expect([isAnswered, results]).toEqual([false, []])
  cluster.heal()
  expect(await replies).toEqual(['$-1', '$-1', '+OK', 'a', '+OK', 'b'])
  await cluster.ready()
})

test('after an uncertain write, no reply shows a value that depends on it', async () => {
  const { all, writes, submitWrite } = await connect()
  writes.mockImplementationOnce((bucket, key, write, deadlineMs, done) =>
    submitWrite(bucket, key, write, deadlineMs, () =>
      done({ status: 'error', code: 'CASKADE_UNCERTAIN', message: '' }),
    ),
  )
  const replies = (await all(...steps('lww:uncertain'))).map((reply) => reply.split(' ')[0])
  expect(replies).toEqual(['$-1', '$-1', '-UNCERTAIN', '-TRYAGAIN', '-UNCERTAIN', 'b'])
})

test.for([
  [1, ['$-1', '$-1', '+OK', 'a', '+OK', 'b']],
  [2, ['$-1', '$-1', '-TRYAGAIN', '$-1', '+OK', 'b']],
] as const)('after %i refused writes, the commands run one by one', async ([count, expected]) => {
  const { all, writes } = await connect()
  for (let i = 0; i < count; i++)
    writes.mockImplementationOnce((_bucket, _key, _write, _deadlineMs, done) =>
      queueMicrotask(() => done({ status: 'error', code: 'CASKADE_UNAVAILABLE', message: '' })),
    )
  expect((await all(...steps(`lww:refused${count}`))).map((reply) => reply.split(' ')[0])).toEqual(expected)
})

test('an HTTP batch reads a repeated key once, and under lww writes only its last value', async () => {
  const { counts } = await connect()
  const { ask, get } = bucketClient(cluster.node(1))
  const post = (path: string, body: object) => ask('POST', `/api/v1/kv/${path}?atomic=false`, JSON.stringify(body))
  const operations = (key: string) => [1, 2, 3].map((value) => ({ key, value }))
  expect((await post('batch/write', { operations: operations('lww:batch') })).status).toBe(200)
  const { body } = await post('batch', { keys: ['lww:batch', 'lww:none', 'lww:batch', 'lww:none', 'lww:batch'] })
  expect(body.items.map(({ value }: { value?: number }) => value)).toEqual([3, undefined, 3, undefined, 3])
  expect(counts()).toEqual({ reads: 2, writes: 1 })
  await post('batch/write', { operations: operations('siblings:batch') })
  expect((await get('siblings:batch')).body.siblings).toHaveLength(3)
})

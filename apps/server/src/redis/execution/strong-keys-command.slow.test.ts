import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { Partitions } from '../../routing/strong/partitions.js'
import { clientOf, succeeded } from '../../testing/api-client.js'
import { createTestCluster, type TestCluster } from '../../testing/test-cluster.js'

let cluster: TestCluster
/** The node that leads no partition. */
let node: Node
let reader: RespClient
let writer: RespClient

const named = (count: number, prefix = 'key'): string[] => Array.from({ length: count }, (_, i) => `${prefix}:${i}`)
const keys = named(150)
/** Keys of different partitions. */
const [a, b] = ['a', 'b']
const mset = (names: readonly string[], value: string) => writer.call('MSET', ...names.flatMap((key) => [key, value]))
const distinct = (values: readonly unknown[]): unknown[] => [...new Set(values)]
const post = (path: string, body: object) => clientOf(node).ask('POST', `/api/v1/kv/${path}`, JSON.stringify(body))

type Values = (string | undefined)[]
/** Each way to read several values. */
const reads: Record<string, (names: readonly string[]) => Promise<Values>> = {
  MGET: async (names) => stringsIn(await reader.call('MGET', ...names)).map((value) => value ?? undefined),
  'CASKADE.READ': async (names) => {
    const reply = await reader.call('CASKADE.READ', ...names, '', '')
    const records = reply.slice(reply.indexOf('\n') + 1).split('*')
    return records.slice(1).map((record) => record.split('\r\n')[5])
  },
  batch: async (names) =>
    (await post('batch', { keys: names })).body.items.map(({ value }: { value?: string }) => value),
}

beforeAll(async () => {
  cluster = await createTestCluster()
  node = cluster.nodes[2]!
  reader = await RespClient.connect(node.resp.port)
  writer = await RespClient.connect(cluster.nodes[0]!.resp.port)
  await succeeded(clientOf(node).ask('PUT', '/api/v1/buckets/shared:', '{"kind": "multi-master"}'))
})

afterAll(async () => {
  reader?.close()
  writer?.close()
  await cluster?.close()
})

beforeEach(async () => {
  expect(await writer.call('FLUSHALL')).toBe('+OK\r\n')
})

/** Returns a function that counts the transactions of the reading node from now on. */
function transactionCount(): () => number {
  const spy = vi.spyOn(node.partitions!, 'submitTransaction')
  onTestFinished(() => spy.mockRestore())
  return () => spy.mock.calls.length
}

/** Repeats requests for versions that fail because a busy machine has delayed them, or the renewal of a lease. */
function insistOnVersions(): void {
  const { peers } = node.clusterParts!.localMember
  const call = peers.callMember.bind(peers)
  const spy = vi
    .spyOn(peers, 'callMember')
    .mockImplementation((...args) =>
      args[1].about === 'versions' ? vi.waitUntil(() => call(...args), { timeout: 30_000 }) : call(...args),
    )
  onTestFinished(() => spy.mockRestore())
}

/** Makes each confirmed read visit its partitions in turn, and calls `step` before each visit and after the last. */
function interleave(step: (partition: number | undefined) => Promise<unknown>): void {
  insistOnVersions()
  const partitions = node.partitions!
  const spy = vi.spyOn(partitions, 'executeEach').mockImplementation(async (commands, ...rest) => {
    for (const part of commands) {
      await step(part[0])
      await Partitions.prototype.executeEach.call(partitions, new Map([part]), ...rest)
    }
    await step(undefined)
  })
  onTestFinished(() => spy.mockRestore())
}

describe.each(Object.entries(reads))('%s of over 100 keys', (_, read) => {
  test('needs no transaction while only other keys change', async () => {
    await writer.call('MSET', ...keys.slice(1).flatMap((key) => [key, `of ${key}`]))
    // A read waits until the transaction has written all keys.
    await writer.call('MGET', ...keys)
    const count = transactionCount()
    interleave(() => mset([a, b], 'x').then(() => writer.call('DEL', a, b)))
    expect(await read([...keys, keys[1]!])).toEqual([
      undefined,
      ...[...keys.slice(1), keys[1]].map((key) => `of ${key}`),
    ])
    expect(count()).toBe(0)
  })

  test.each([
    { writes: 2, last: 'v2', transactions: 0 },
    { writes: 6, last: 'v6', transactions: 1 },
  ])(
    'with $writes writes between its parts, needs $transactions transactions',
    async ({ writes, last, transactions }) => {
      await mset(keys, 'v0')
      const count = transactionCount()
      let written = 0
      interleave(async () => {
        if (written < writes) await mset(keys, `v${++written}`)
      })
      expect([distinct(await read(keys)), count()]).toEqual([[last], transactions])
    },
  )

  test('finds a value that moves between keys, each of which is absent whenever it is read', async () => {
    const partitionOf = (key: string) => node.partitions!.of(Buffer.from(key), 0, key.length)
    const [first, second] = [0, 1].map((partition) => keys.find((key) => partitionOf(key) === partition)!)
    // The value rests in a third key, so that both are absent before and after.
    await writer.call('SET', 'rest', 'token')
    let at = 'rest'
    const count = transactionCount()
    interleave(async (partition) => {
      const to = partition === undefined ? 'rest' : partition === 0 ? second! : first!
      expect(await writer.call('RENAME', at, to)).toBe('+OK\r\n')
      at = to
    })
    expect([distinct(await read(keys)), count()]).toEqual([[undefined], 1])
  })

  test('runs as a transaction if a leader gives no versions, as in release 0.6.0', async () => {
    await mset(keys, 'v')
    const { handlers } = cluster.nodes[0]!.clusterParts!.localMember.peers
    const handler = handlers.get('versions')!
    handlers.delete('versions')
    onTestFinished(() => void handlers.set('versions', handler))
    const count = transactionCount()
    expect([distinct(await read(keys)), count()]).toEqual([['v'], 1])
  })

  test.each([
    { name: 'strong keys', names: keys, bytes: 1 },
    { name: 'values of 14 MB', names: keys.slice(0, 104), bytes: 135_000 },
    { name: 'a few values of 14 MB in one partition', names: named(14, '{one}'), bytes: 1_000_000 },
  ])('sees all of a racing write to $name', async ({ names, bytes }) => {
    // One transaction could not write all the long values.
    const changed = bytes === 1 ? names : names.filter((_, i) => i < 3 || i >= names.length - 3)
    const change = (value: number) =>
      writer.call(
        'EVAL',
        "for _, key in ipairs(KEYS) do redis.call('setrange', key, 0, ARGV[1]) end",
        `${changed.length}`,
        ...changed,
        `${value % 10}`,
      )
    const perWrite = Math.ceil(4e6 / bytes)
    for (let at = 0; at < names.length; at += perWrite)
      await mset(names.slice(at, at + perWrite), '0'.padEnd(bytes, 'x'))
    let isDone = false
    const writing = (async () => {
      for (let value = 1; !isDone; value++) expect(await change(value)).toBe('$-1\r\n')
    })()
    try {
      for (let round = 0; round < (bytes === 1 ? 8 : 1); round++) {
        const values = await read(names)
        expect(values.map((value) => value?.length)).toEqual(names.map(() => bytes))
        expect(distinct(changed.map((key) => values[names.indexOf(key)]![0]))).toHaveLength(1)
      }
    } finally {
      isDone = true
      await writing
    }
  })
})

test.each([
  { name: 'strong keys', others: [] },
  { name: 'strong keys beside multi-master ones', others: named(2, 'shared') },
])('EXISTS, TOUCH, MGET, DEL and UNLINK of many $name see all of a write or nothing', async ({ others }) => {
  const all = [...others.slice(0, 1), ...keys, ...others.slice(1)]
  const other = await RespClient.connect(cluster.nodes[1]!.resp.port)
  onTestFinished(() => other.close())
  const counts = new Set<string>()
  let isDone = false
  const reading = (async () => {
    while (!isDone) {
      for (const name of ['EXISTS', 'TOUCH']) counts.add(await reader.call(name, ...all))
      counts.add(`:${(await reads.MGET!(all)).filter(Boolean).length}\r\n`)
    }
  })()
  for (let round = 0; round < 10; round++) {
    await mset(keys, 'v')
    const deleted = await Promise.all([writer.call('DEL', ...all), other.call('UNLINK', ...all.toReversed())])
    expect(deleted.sort()).toEqual([':0\r\n', ':150\r\n'])
  }
  isDone = true
  await reading
  expect([...counts].filter((count) => count !== ':0\r\n' && count !== ':150\r\n')).toEqual([])
})

test('an atomic batch writes over 100 keys of several partitions, or none', async () => {
  const operations = keys.map((key) => ({ key, value: 1, condition: 'ifNotExists' }))
  const results = await Promise.all(
    [operations, operations.toReversed()].map((each) => post('batch/write', { operations: each })),
  )
  expect(results.map(({ status, body }) => [status, body.failed?.length]).sort()).toEqual([
    [200, undefined],
    [412, 150],
  ])
})

test('EXISTS and DEL carry no long values, but drop the pages of collections', async () => {
  const long = named(32)
  for (const key of long) await writer.call('SETRANGE', key, '1000000', 'x')
  for (const key of [a, b]) await writer.call('RPUSH', key, ...named(3000))
  const offloads = vi.spyOn(node.clusterParts!.leader.largeRunner, 'begin')
  onTestFinished(() => offloads.mockRestore())
  expect(await reader.call('EXISTS', ...long, a, b)).toBe(':34\r\n')
  expect(await reader.call('DEL', ...long, a, b, ...keys)).toBe(':34\r\n')
  expect([await reader.call('DBSIZE'), offloads.mock.calls]).toEqual([':0\r\n', []])
})

test('a deletion of very many keys leaves the leaders free', async () => {
  await mset(keys, 'v')
  const offloads = vi.spyOn(node.clusterParts!.leader.largeRunner, 'begin')
  onTestFinished(() => offloads.mockRestore())
  const many = named(16_385)
  expect(await reader.call('DEL', ...many)).toBe(':150\r\n')
  expect(offloads).toHaveBeenCalled()
  expect(await reader.call('DBSIZE')).toBe(':0\r\n')
})

test('the last of several requests to a leader confirms its keys too', async () => {
  const names = keys.map((key) => key.padEnd(1000, 'x'))
  const count = transactionCount()
  let rounds = 0
  interleave(async (partition) => {
    if (partition === undefined && ++rounds === 1) await writer.call('SET', names.at(-1)!, 'v')
  })
  expect([await reader.call('EXISTS', ...names), rounds, count()]).toEqual([':1\r\n', 2, 0])
})

test('a read in another database confirms the keys of that database, and accepts the empty key', async () => {
  onTestFinished(async () => void (await Promise.all([reader, writer].map((each) => each.call('SELECT', '0')))))
  for (const each of [reader, writer]) await each.call('SELECT', '1')
  let written = 0
  interleave(() => mset(keys, `v${++written}`))
  const [empty, ...values] = await reads.MGET!(['', ...keys])
  expect([empty, distinct(values)]).toEqual([undefined, ['v6']])
})

test('a command whose key names exceed a transaction is refused without effect', async () => {
  const names = named(150).map((key) => key.padEnd(60_000, 'x'))
  for (const key of names.slice(0, 5)) await writer.call('SET', key, 'v')
  insistOnVersions()
  expect(await reader.call('EXISTS', ...names)).toBe(':5\r\n')
  expect(await reader.call('DEL', ...names)).toMatch(/^-ERR .* name 8 MiB of keys.*nothing was written: split it/)
  expect(await reader.call('DEL', ...names.slice(0, 100))).toBe(':5\r\n')
})

test('CASKADE.READ of both kinds names the positions of its strong keys', async () => {
  expect(await reader.call('CASKADE.READ', a, 'shared:1', b, '', '')).toBe(
    '-WRONGBUCKET one read cannot combine both kinds of bucket: the strong keys are at 0,2\r\n',
  )
})

import { decodeMemberCursor, encodeMemberCursor, type MemberPage } from '@caskade/engine/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { memberPageIn } from '../../keyspace/collection-read.js'
import type { Node } from '../../node.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { clientOf } from '../../testing/api-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { testNode } from '../../testing/test-node.js'

const path = '/api/v1/collections/members'
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${100_000 + i}`)
const valuesOf = ({ members }: Pick<MemberPage, 'members'>): string[] =>
  members.map(({ value }) => (value as { text: string }).text)
/** A prefix that is longer than the part of a member that a cursor stores. */
const longPrefix = 'p'.repeat(300)
/** Two members with the same hash. */
const colliding = ['2081c8ea', '37c72121'].map((end) => longPrefix + end)

async function connect(node: Node) {
  const ask = (key: unknown, query = '') => clientOf(node).ask('POST', `${path}?${query}`, JSON.stringify({ key }))
  async function read(key: string, limit: number, cursor?: string): Promise<MemberPage> {
    const { status, text, body } = await ask(key, `limit=${limit}${cursor === undefined ? '' : `&cursor=${cursor}`}`)
    expect(status, text).toBe(200)
    return body
  }
  /** Reads all members, and checks that paging backwards returns the same pages. */
  async function walk(key: string, limit: number): Promise<Pick<MemberPage, 'members'>> {
    const pages = [await read(key, limit)]
    const { size, previous } = pages[0]!
    while (pages.at(-1)!.next !== undefined && pages.length <= size)
      pages.push(await read(key, limit, pages.at(-1)!.next))
    expect([previous, pages.length]).toEqual([undefined, Math.ceil(size / limit)])
    for (let i = 1; i < pages.length; i++) expect(await read(key, limit, pages[i]!.previous)).toEqual(pages[i - 1])
    return { members: pages.flatMap(({ members }) => members) }
  }
  return { ...(await redisClient(node)), ask, read, walk }
}

async function nodeWithoutReplica(): Promise<{ node: Node }> {
  const cluster = await createTestCluster({ nodes: 4, partitions: 1, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const holdsNothing = ({ partitions }: Node) =>
    partitions!.node.topology!.rows.flat().every(({ owners }) => !owners.includes(partitions!.node.member!))
  return { node: cluster.nodes.map(({ server }) => server).find(holdsNothing)! }
}

describe.each([
  ['on a standalone node', () => testNode()],
  ['with Bitcask', () => testNode({ store: 'bitcask' })],
  ['at a node without a replica', nodeWithoutReplica],
])('%s', (_, start) => {
  test('each type is paged in both directions, until its key expires', async () => {
    const { ask, all, walk } = await connect((await start()).node)
    for (const [count, limit] of [
      [5, 2],
      [400, 100],
    ] as const) {
      const names = numbers(count)
      await all(
        'DEL h l s z x',
        ...names.flatMap((n) => [
          `HSET h f${n} ${n}`,
          `LPUSH l ${n}`,
          `SADD s ${n}`,
          `ZADD z -${n} ${n}`,
          `XADD x ${n}-1 f ${n}`,
        ]),
      )
      const hash = await walk('h', limit)
      expect(hash.members.map(({ field }) => field)).toEqual(valuesOf(hash).map((n) => ({ text: `f${n}` })))
      expect(valuesOf(hash).sort()).toEqual(names)
      expect(valuesOf(await walk('s', limit)).sort()).toEqual(names)
      expect(valuesOf(await walk('l', limit)).reverse()).toEqual(names)
      expect((await walk('z', limit)).members.reverse()).toEqual(
        names.map((text) => ({ value: { text }, score: -text })),
      )
      expect((await walk('x', limit)).members).toEqual(
        names.map((text) => ({ id: `${text}-1`, fields: [{ field: { text: 'f' }, value: { text } }] })),
      )
    }
    await all('XTRIM x MAXLEN 0', 'SET s text', 'PEXPIRE h 5')
    expect((await ask('x')).body).toEqual({ type: 'stream', size: 0, offset: 0, members: [] })
    await expect.poll(() => all('EXISTS h'), { timeout: 30_000 }).toEqual([':0'])
    for (const key of ['h', 's', 'missing']) expect((await ask(key)).status).toBe(404)
  })
})

test('members that a cursor cannot tell apart are neither skipped nor repeated', async () => {
  const { raw, walk } = await connect((await testNode()).node)
  const names = [
    '',
    ...[247, 248, 249].map((length) => 'p'.repeat(length)),
    ...numbers(9).map((n) => longPrefix + n),
    ...colliding,
  ].sort()
  await raw.call('ZADD', 'z', ...names.flatMap((name) => ['0', name]))
  await raw.call('SADD', 's', ...names)
  expect(valuesOf(await walk('z', 1))).toEqual(names)
  expect(valuesOf(await walk('s', 1)).sort()).toEqual(names)
})

test('a collection may change between two pages', async () => {
  const { all, read } = await connect((await testNode()).node)
  await all(...numbers(9).flatMap((n) => [`ZADD z 0 ${n}`, `SADD s ${n}`, `RPUSH l ${n}`, `HSET h ${n} v`]))
  for (const [key, remove] of [
    ['z', 'ZREM'],
    ['s', 'SREM'],
  ] as const) {
    const first = await read(key, 3)
    const { members, previous, next } = await read(key, 3, first.next)
    await all(`${remove} ${key} ${valuesOf(first).join(' ')}`)
    for (const cursor of [first.next, previous]) expect(await read(key, 3, cursor)).toMatchObject({ size: 6, members })
    await all(`${remove} ${key} ${valuesOf(await read(key, 3, next)).join(' ')}`)
    expect(await read(key, 3, next)).toEqual(await read(key, 3))
  }
  const [list, hash] = [await read('l', 8), await read('h', 3)]
  await all('LTRIM l 0 4')
  expect(await read('l', 2, list.next)).toMatchObject({ size: 5, offset: 3 })
  await all('RENAME s l', `HSET h long ${'x'.repeat(5000)}`)
  expect(await read('l', 2, list.next)).toEqual({ ...(await read('l', 2)), type: 'set', restarted: true })
  expect(await read('h', 2, hash.next)).toEqual({ ...(await read('h', 2)), restarted: true })
})

test('long members are shortened, and end a page early', async () => {
  const { raw, read } = await connect((await testNode()).node)
  for (const n of numbers(4)) await raw.call('SADD', 's', '€'.repeat(700_000) + n)
  const { members, next } = await read('s', 100)
  expect(members).toEqual(Array(2).fill({ value: { text: '€'.repeat(341), totalBytes: 2_100_006 } }))
  expect(next!.length).toBeLessThan(400)
  for (const n of numbers(4)) await raw.call('XADD', 'x', n, ...Array(202).fill('v'.repeat(1024)))
  const entries = (await read('x', 100)).members
  expect(entries.map(({ fields, hasMoreFields }) => [fields!.length, hasMoreFields])).toEqual(
    Array(2).fill([100, true]),
  )
})

test('a page reads few records at any depth, even with an oversized skip in its cursor', async () => {
  const { node } = await testNode()
  const { all } = await connect(node)
  await all(
    ...numbers(10_000).flatMap((n) => [
      `HSET h ${n} v`,
      `RPUSH l ${n}`,
      `SADD s ${n}`,
      `ZADD z 0 ${n}`,
      `XADD x ${n} f v`,
    ]),
  )
  function read(key: string, cursor: string | undefined): MemberPage {
    let reads = 0
    const borrow = (bytes: Uint8Array, start: number, end: number) => {
      reads++
      return node.store.borrow(bytes, start, end)
    }
    const page = memberPageIn(
      { borrow },
      { key: Buffer.from(key), cursor: cursor ? decodeMemberCursor(cursor) : undefined, limit: 50 },
    )
    expect(reads).toBeLessThan(20)
    return page!
  }
  for (const key of 'hlszx') {
    let { next } = read(key, undefined)
    read(key, encodeMemberCursor({ ...decodeMemberCursor(next!), skip: 2 ** 32 - 1 }))
    for (let i = 1; i < 200; i++) next = read(key, next).next
    expect(next).toBeUndefined()
  }
})

test('bad cursors, limits and keys are refused', async () => {
  const { all, ask, read } = await connect((await testNode()).node)
  await all('SADD s one two')
  const { next = '' } = await read('s', 1)
  for (const cursor of ['', '0', '%ff', next.slice(0, 16), `${next}AAAA`, `B${next.slice(1)}`])
    expect(await ask('s', `cursor=${cursor}`)).toMatchObject({
      status: 400,
      body: { error: { code: 'CASKADE_BAD_CURSOR' } },
    })
  for (const limit of ['', '0', '-1', '1.5', '101', 'all'])
    expect(await ask('s', `limit=${limit}`)).toMatchObject({
      status: 400,
      text: expect.stringContaining('from 1 to 100'),
    })
  for (const key of [undefined, '', 5, { base64: '*' }, '\0caskade\0{a}']) expect((await ask(key)).status).toBe(400)
})

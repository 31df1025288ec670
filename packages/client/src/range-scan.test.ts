import { CaskadeError, slotOfKey } from '@caskade/engine'
import { expect, test } from 'vitest'
import type { ClusterMap } from './cluster-map.js'
import { type PageOptions, RangeScan } from './range-scan.js'
import type { Argument, Reply } from './resp.js'
import { Session } from './session.js'

const cluster = { owners: [[1], [2], [1], [2]], hasMultiMaster: true }
const refusal = new CaskadeError('CASKADE_WRONG_BUCKET_KIND', 'cannot be listed in reverse')

/** Parses a page such as `a b* >`: its keys, with `*` if multi-master, and `>` if another page follows. */
function replyOf(page: string): Reply {
  const entries = (page.match(/\w+\*?/g) ?? []).map((word) => {
    const record = [word.charCodeAt(0), 0, 1, Buffer.from(word), ...(word.endsWith('*') ? [Buffer.of(1)] : [])]
    return [Buffer.from(word.replace('*', '')), record]
  })
  return [Buffer.from(page.endsWith('>') ? 'next' : ''), ...entries]
}

/** Scans through nodes that expect exactly these commands, with `-` for an empty argument. Returns the values of the pages. */
async function scan(
  options: PageOptions,
  replies: Record<string, string | Error>,
  hello: object = cluster,
  session?: Session,
) {
  const sent: string[] = []
  async function send([, ...args]: readonly Argument[], slot?: number): Promise<Reply> {
    const command = args
      .map((arg) => (typeof arg === 'number' ? arg : Buffer.from(arg as string).toString() || '-'))
      .join(' ')
    sent.push(`${slot === undefined ? '' : `@${slot} `}${command.replaceAll('\0', '+')}`)
    const reply = replies[sent.at(-1)!] ?? new Error(`unexpected: ${sent.at(-1)}`)
    if (reply instanceof Error) throw reply
    return replyOf(reply)
  }
  const pages: string[] = []
  for await (const page of new RangeScan({ hello } as ClusterMap, send, options, session).pages())
    pages.push(page.map(({ value }) => value).join(' '))
  expect(sent.sort()).toEqual(Object.keys(replies).sort())
  return pages
}

const [a, z] = [Buffer.from('a'), Buffer.from('z')]

test.each<[PageOptions, string]>([
  [{ limit: 2, unordered: true }, '+ - - 2 forward values'],
  [{ limit: 1.5, gte: a, unordered: true, keysOnly: true, atMajority: true }, 'a - - 2 forward keys MAJORITY'],
])('%j takes any keys, and ends at its limit', async (options, command) => {
  expect(await scan(options, { [command]: 'c* b* d* >' })).toEqual(['c* b*'])
})

test('a range without a limit passes all pages on, and a session sees the versions of its strong keys', async () => {
  const session = new Session()
  const replies = { 'a - - 1000 forward values': 'b >', 'a - next 1000 forward values': 'e* d*' }
  expect(await scan({ gte: a }, replies, cluster, session)).toEqual(['b', 'e* d*'])
  expect(session.since(slotOfKey(Buffer.from('b'), 0, 1))).toBe('b'.charCodeAt(0))
  expect(session.since(slotOfKey(Buffer.from('e'), 0, 1))).toBe(0)
})

test('strong keys need no selection, and an empty page causes one only where there are multi-master buckets', async () => {
  const replies = { 'a - - 3 forward values': '>', 'a - next 3 forward values': 'b >', 'a - next 2 forward values': '' }
  expect(await scan({ gte: a, limit: 3 }, replies, { owners: [[1]] })).toEqual(['b'])
  expect(await scan({ gte: a, limit: 3 }, { 'a - - 3 forward values': '' })).toEqual([])
})

test('a limit alone asks for key order', async () => {
  const replies = {
    '+ - - 1 forward values': '>',
    '+ - - 1 forward values STRONG': '',
    '@0 + - - 1 forward values MULTIMASTER 1010 - -': 'c*',
    '@4096 + - - 1 forward values MULTIMASTER 0101 - -': 'b*',
  }
  expect(await scan({ limit: 1 }, replies)).toEqual(['b*'])
})

test('from the first multi-master key on, each leader scans its partitions below the last key kept so far', async () => {
  const replies = {
    'a z - 3 forward values': 'b x* y >',
    'b+ z - 2 forward values STRONG': 'y',
    '@0 b+ z - 2 forward values MULTIMASTER 1010 - -': 'x* m* >',
    '@0 b+ z next 2 forward values MULTIMASTER 1010 - x': 'd* >',
    '@0 b+ z next 2 forward values MULTIMASTER 1010 - m': 'k*',
    '@4096 b+ z - 2 forward values MULTIMASTER 0101 - -': '',
  }
  expect(await scan({ gte: a, lt: z, limit: 3 }, replies)).toEqual(['b', 'd* k*'])
})

test('in reverse, a refusal starts the selection, and the bound rises', async () => {
  const replies = {
    '+ - - 1 reverse values': refusal,
    '+ - - 1 reverse values STRONG': 'b',
    '@0 + - - 1 forward values MULTIMASTER 1 - -': 'c* >',
    '@0 + - next 1 forward values MULTIMASTER 1 c+ -': 'e* d*',
  }
  expect(await scan({ reverse: true, limit: 1 }, replies, { owners: [[1]] })).toEqual(['e*'])
})

test('without known leaders, one node sends all keys, and an error ends the scan', async () => {
  const repliesWith = (error: Error) => ({
    'a - - 1 forward values': 'c* >',
    'a - - 1 forward values STRONG': error,
    '@0 a - - 1 forward values MULTIMASTER 1 - -': '',
  })
  const all = { 'a - - 1000 forward values': 'c* b* d*' }
  expect(await scan({ gte: a, limit: 1 }, { 'a - - 1 forward values': 'c* >', ...all }, {})).toEqual(['b*'])
  const down = new CaskadeError('CASKADE_UNAVAILABLE', 'down')
  await expect(scan({ gte: a, limit: 1 }, repliesWith(down), { owners: [[1]] })).rejects.toBe(down)
  await expect(scan({ gte: a, limit: 1 }, { 'a - - 1 forward values': down })).rejects.toBe(down)
})

const ordering = { ...cluster, ordersKeys: true }
const building = new CaskadeError('CASKADE_INDEX_NOT_READY', 'try again later')

test.each<[PageOptions, string]>([
  [{}, '1000 forward values ORDERED'],
  [{ limit: 5, reverse: true }, '5 reverse values ORDERED'],
  [{ unordered: true, atMajority: true }, '1000 forward values MAJORITY UNORDERED'],
])('with %j, nodes that order keys do all the work', async (options, rest) => {
  const replies = { [`+ - - ${rest}`]: '>', [`+ - next ${rest}`]: 'b* c' }
  expect(await scan(options, replies, ordering)).toEqual(['b* c'])
})

test('while the nodes build their key indexes, the client selects the remaining keys', async () => {
  const replies = {
    '+ - - 1000 forward values UNORDERED': 'b* >',
    '+ - next 1000 forward values UNORDERED': building,
    'b+ - - 1000 forward values STRONG': 'd',
    '@0 b+ - - 1000 forward values MULTIMASTER 1010 - -': 'e* c*',
    '@4096 b+ - - 1000 forward values MULTIMASTER 0101 - -': '',
  }
  expect(await scan({ unordered: true }, replies, ordering)).toEqual(['b*', 'c* d e*'])
})

test('a scan without a limit asks the nodes again after 10,000 selected keys', async () => {
  const keys = Array.from({ length: 10_000 }, (_, i) => `k${10_000 + i}`)
  const replies = {
    '+ - - 1000 forward values ORDERED': building,
    '+ - - 1000 forward values STRONG': '',
    '@0 + - - 1000 forward values MULTIMASTER 1 - -': keys.toReversed().join(' '),
    'k19999+ - - 1000 forward values ORDERED': 'z',
  }
  const pages = await scan({}, replies, { ...ordering, owners: [[1]] })
  expect([pages.length, pages.join(' ')]).toEqual([11, [...keys, 'z'].join(' ')])
})

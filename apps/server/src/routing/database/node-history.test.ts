import type { HistoryRequest } from '@caskade/engine'
import { expect, test } from 'vitest'
import { BucketTable } from '../../keyspace/bucket-table.js'
import type { LocalMember } from '../member/local-member.js'
import { NodeHistory } from './node-history.js'

/** The multi-master bucket `a` has the strong `ab`, which has the multi-master `abc`. */
function historyOf(isMember = true) {
  const names = { a: 'a', ab: '', abc: 'abc' }
  const buckets = new BucketTable({
    prefixes: Object.entries(names).map(([prefix, multiMaster]) => ({
      prefix,
      multiMaster,
      ttlMs: 0,
      state: 'active',
      since: 1,
    })),
    buckets: ['a', 'abc'].map((name, i) => ({ name, number: i + 1, n: 3, r: 2, w: 2, resolution: { rule: 'lww' } })),
  })
  const member = { buckets, node: { topology: { protocol: 10 } } } as unknown as LocalMember
  const env = { history: { read: async ({ multiMaster }: HistoryRequest) => ({ asked: multiMaster }) } }
  const warnings: string[] = []
  const history = new NodeHistory(env as never, isMember ? member : undefined, (message) => warnings.push(message))
  const read = (prefix: string, multiMaster?: boolean, database = 0) =>
    history.read({ prefix: Buffer.from(prefix), multiMaster, database }).catch(({ code }) => code)
  return { history, read, warnings }
}

test.each<[string, boolean | undefined, unknown, string[]]>([
  ['a', undefined, { asked: true, hasMultiMaster: true }, []],
  ['a', false, { asked: false }, ['a', 'abc']],
  ['ax', false, 'CASKADE_WRONG_BUCKET_KIND', []],
  ['ab', undefined, { asked: undefined }, ['abc']],
  ['ab', true, { asked: true }, []],
  ['b', undefined, { asked: undefined }, []],
])('a stream of %j with multiMaster: %s', async (prefix, multiMaster, page, omitted) => {
  const { history, read } = historyOf()
  expect(await read(prefix, multiMaster)).toEqual(page)
  expect(history.omittedBuckets(Buffer.from(prefix), multiMaster).map((bucket) => bucket.prefix)).toEqual(omitted)
})

test('a node warns once, of the first stream that omits a bucket without having asked for that', async () => {
  const { read, warnings } = historyOf()
  await Promise.all([read('a'), read('b'), read('ab', false), read('ab', true), read('ab', undefined, 1)])
  expect(warnings).toEqual([])
  await Promise.all([read('ab'), read('')])
  expect(warnings).toEqual([expect.stringMatching(/omits the keys of the multi-master bucket "abc".*__all_changes__/)])
})

test('a standalone node omits nothing', async () => {
  const { history, read, warnings } = historyOf(false)
  expect([await read('a'), history.omittedBuckets(Buffer.from(''), undefined), warnings]).toEqual([{}, [], []])
})

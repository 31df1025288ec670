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
  const member = { buckets, node: {} } as unknown as LocalMember
  const asked: unknown[] = []
  const env = {
    history: {
      async read({ multiMaster }: HistoryRequest) {
        asked.push(multiMaster)
        return { changes }
      },
    },
  }
  const history = new NodeHistory(env as never, isMember ? member : undefined)
  const read = (prefix: string, multiMaster?: boolean, database = 0) =>
    history.read({ prefix: Buffer.from(prefix), multiMaster, database }).catch(({ code }) => code)
  return { asked, read }
}

const [none, some] = [new Uint8Array(), Uint8Array.of(1)]
const changes = [
  { type: 'reset', value: none, multiMaster: {} },
  { type: 'reset', value: some, multiMaster: {} },
  { type: 'reset', value: none },
  { type: 'delete', value: none, multiMaster: {} },
]
const withoutResetOfAllBuckets = { changes: changes.slice(1) }

test.each<[string, boolean | undefined, unknown, unknown[]]>([
  ['a', undefined, { changes, hasMultiMaster: true }, [true]],
  ['ab', undefined, { changes, hasMultiMaster: true }, [true]],
  ['', undefined, { changes, hasMultiMaster: true }, [true]],
  ['a', false, { changes }, [false]],
  ['ax', false, 'CASKADE_WRONG_BUCKET_KIND', []],
  ['ab', true, { changes }, [true]],
  // The prefix may have had a bucket since the cursor.
  ['b', undefined, withoutResetOfAllBuckets, [true]],
])('a stream of %j with multiMaster: %s', async (prefix, multiMaster, page, forms) => {
  const { asked, read } = historyOf()
  expect([await read(prefix, multiMaster), asked]).toEqual([page, forms])
})

test('other databases and standalone nodes have no buckets', async () => {
  const { asked, read } = historyOf()
  expect([await read('\0a', undefined, 1), asked]).toEqual([{ changes }, [undefined]])
  expect(await historyOf(false).read('a')).toEqual(withoutResetOfAllBuckets)
})

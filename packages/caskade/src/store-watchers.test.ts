import { CaskadeError, type Store } from '@caskade/engine'
import { expect, test } from 'vitest'
import { open } from './index.js'
import { StoreWatchers } from './store-watchers.js'

test('a failed read of the log reaches each watcher, instead of ending it silently', async () => {
  let fail!: (error: unknown) => void
  const subscribe = ({ onEnd }: { onEnd: typeof fail }) => {
    fail = onEnd
    return { drain() {}, stop() {} }
  }
  const watchers = new StoreWatchers({ stats: () => ({}), changes: () => ({ subscribe }) } as unknown as Store)
  const reads = ['a', 'b'].map((prefix) => watchers.add(Buffer.from(prefix), undefined).changes().next())
  const reason = new CaskadeError('CASKADE_CORRUPTION', 'damaged')
  fail(reason)
  expect(await Promise.allSettled(reads)).toEqual(reads.map(() => ({ status: 'rejected', reason })))
})

test.each([false, true])('a deletion has a version between its neighbours, with history %s', async (hasHistory) => {
  await using db = await open(':memory:')
  if (hasHistory) await db.history(true)
  const changes = db.watch()[Symbol.asyncIterator]()
  const first = await db.put('a', 1)
  await db.del('a')
  const last = await db.put('a', 2)
  const versions = await Promise.all([1, 2, 3].map(async () => (await changes.next()).value.version))
  expect(versions).toEqual([first, first + 1, last])
})

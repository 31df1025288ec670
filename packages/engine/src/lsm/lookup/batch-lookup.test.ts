import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openStore, type Store } from '../../index.js'
import { borrowPlain } from '../../store-parts/plain-reads.js'
import { BatchLookup } from './batch-lookup.js'

const count = 32
const keyBytes = 6
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(3, '0')}`)
const bounds = Int32Array.from({ length: 2 * count }, (_, i) => keyBytes * ((i + 1) >> 1))
const long = (text: string) => Buffer.from(text.repeat(40))

const changes: Record<string, (store: Store, source: Buffer) => unknown> = {
  nothing: () => {},
  'a put': (store) => store.putSync(keyOf(7), long('new')),
  'a delete': (store) => store.deleteSync(keyOf(7)),
  'a deleted range': (store) => store.deleteRangeSync({ gte: keyOf(5), lt: keyOf(9) }),
  'a put that is flushed': (store) => store.put(keyOf(7), long('new')).then(() => store.flush()),
  'a compaction': (store) => store.compactRange({}),
  'other keys in the same memory': (_, source) => source.set(keyOf(20), 7 * keyBytes),
  'a put with the sequence of one that was taken back': (store, source) => {
    const rolledBack = () => {
      store.putSync(keyOf(99), long('gone'))
      store.prefetch(source, bounds, count)
      throw new Error('taken back')
    }
    for (let i = 0; i < count; i++) store.getSync(keyOf(i))
    expect(() => store.atomic(rolledBack)).toThrow('taken back')
    store.putSync(keyOf(7), long('new'))
  },
}

test.each(Object.keys(changes))('reads after a prefetch and %s give what other reads do', async (name) => {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-prefetch-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  await using store = await openStore(directory)
  for (let i = 0; i < 300; i++) store.putSync(keyOf(i), long(`first ${i}`))
  await store.flush()
  for (let i = 0; i < 300; i += 2) store.putSync(keyOf(i), Buffer.from(`second ${i}`))
  store.deleteSync(keyOf(3))
  await store.flush()
  store.putSync(keyOf(1), long('in memory'))
  const source = Buffer.concat(Array.from({ length: count }, (_, i) => keyOf(i)))
  const each = (read: (start: number, end: number) => Uint8Array | undefined) =>
    Array.from({ length: count }, (_, i) => read(bounds[2 * i]!, bounds[2 * i + 1]!)?.join())
  const got = () => each((start, end) => store.getSync(source.subarray(start, end)))
  // Read every key once first, so that the prefetch is not skipped. It uses only blocks that are already verified, and
  // runs only if recent reads have used the tables (`#prefetchCredit`).
  got()
  const take = vi.spyOn(BatchLookup.prototype, 'take')
  onTestFinished(() => take.mockRestore())
  store.prefetch(source, bounds, count)
  await changes[name]!(store, source)
  const borrowed = each((start, end) => {
    const record = borrowPlain(store, source, start, end)
    return record?.bytes.subarray(record.valueStart, record.valueEnd)
  })
  expect(borrowed).toEqual(got())
  if (name === 'nothing') expect(take.mock.results.filter(({ value }) => value).length).toBeGreaterThan(25)
})

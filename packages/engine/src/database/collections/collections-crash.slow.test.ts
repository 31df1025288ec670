import { expect, test } from 'vitest'
import type { Store } from '../../interface/store.js'
import { hiddenPrefix, hiddenSpace } from '../../keys/hidden-key-format.js'
import { openInlineBitcask } from '../../testing/inline-bitcask.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { rounds } from '../../testing/rounds.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import { Collection, type CollectionType } from './collection.js'
import { noPage } from './collection-format.js'
import { SortedMembers } from './sorted-members.js'
import { damagedCollections } from './stored-collections.js'

const backends = {
  lsm: (storage: PowerCutStorage) => openInline(storage, { memtableBytes: 64 << 10, tableBytes: 64 << 10 }),
  bitcask: (storage: PowerCutStorage) => openInlineBitcask(storage),
}
const counter = Buffer.from('added')
let ids = 0

function open(store: Store, name: string, type: CollectionType): Collection {
  const newId = () => Buffer.from(`${++ids}`.padStart(8))
  const place = { heads: store, hidden: store, storedKey: (key: Uint8Array) => key, newId, pageBytes: 64 }
  const key = Buffer.from(name)
  return new Collection(place, key, type, store.borrow(key, 0, key.length))
}

const addedTo = (store: Store) => Number(Buffer.from(store.getSync(counter) ?? '0').toString())

/** Adds numbered jobs to a queue, or moves its oldest ones to a sorted set. */
function work(store: Store, random: SeededRandom): void {
  const [queue, done] = [open(store, 'queue', 'list'), open(store, 'done', 'zset')]
  const tree = queue.trees[0]!
  if (random.chance(0.5)) {
    let added = addedTo(store)
    for (let left = 1 + random.below(20); left > 0; left--) tree.insertAt(tree.count, noPage, Buffer.from(`${++added}`))
    store.putSync(counter, Buffer.from(`${added}`))
  } else
    for (let left = Math.min(tree.count, random.below(20)); left > 0; left--) {
      new SortedMembers(done).put(tree.at(0).value, random.next(), undefined)
      tree.deleteAt(0)
    }
  queue.save()
  done.save()
}

function expectIntact(store: Store): void {
  expect([...damagedCollections(store)]).toEqual([])
  const [queue, done] = [open(store, 'queue', 'list'), open(store, 'done', 'zset')]
  const taken = Array.from(new SortedMembers(done).range(0, done.size), ({ member }) => Number(`${member}`))
  const waiting = Array.from(queue.trees[0]!.fromRank(0), ({ value }) => Number(`${value}`))
  expect([...taken.sort((a, b) => a - b), ...waiting]).toEqual(Array.from({ length: addedTo(store) }, (_, i) => i + 1))
  const stored = [...store.scan({ prefix: hiddenPrefix(hiddenSpace.page), keysOnly: true })]
  expect(stored.length).toBe([...queue.pageNumbers(), ...done.pageNumbers()].length)
}

async function runWithCuts(backend: keyof typeof backends, seed: number, isAtomic = true): Promise<void> {
  const random = new SeededRandom(seed)
  let storage = new PowerCutStorage({ mapped: seed % 2 === 0 })
  let store: Store = await backends[backend](storage)
  for (let round = 0; round < 8; round++) {
    let synced = 0
    for (let left = 40; left > 0; left--) {
      if (isAtomic) store.atomic(() => work(store, random))
      else work(store, random)
      if (left !== 30) continue
      await store.sync()
      synced = addedTo(store)
    }
    storage = storage.crashClone(random.below(5) / 4, seed + round)
    await store.close()
    store = await backends[backend](storage)
    expect(addedTo(store)).toBeGreaterThanOrEqual(synced)
    expectIntact(store)
  }
  await store.close()
}

test.each(['lsm', 'bitcask'] as const)(
  'after a power cut, each job is in one collection, and no page is missing or left: %s',
  async (backend) => {
    for (let seed = 1; seed <= rounds(40, 4); seed++) await runWithCuts(backend, seed)
  },
)

test('that test finds it if pages and heads are not one commit', async () => {
  const runAll = async () => {
    for (let seed = 1; seed <= 40; seed++) await runWithCuts('lsm', seed, false)
  }
  await expect(runAll()).rejects.toThrow(/^expected /)
})

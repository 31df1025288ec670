import { borrowPlain, memtableBytesMaxFor, openStore, type Store } from '@caskade/engine'
import { rounded, temporaryDirectory, threadTimes } from '../runner/index.js'
import { count, endTurn, key, put, setKey, settle } from './store-load.js'

export const memoryBytes = 8 * 2 ** 30
const writesPerTurn = 1000
const readsPerTurn = 500

/** Ends when the memtable is sealed that causes the next compaction. Returns the time of the main thread. */
async function overwrite(store: Store, keys: number) {
  const spent = { writes: 0, reads: 0, writeMs: 0, readMs: 0, longestTurnMs: 0 }
  const sealed = () => count(store, 'flushes') + count(store, 'memtables')
  // Level 0 is compacted when it has four tables.
  const sealedEnd = sealed() + 4
  for (let turn = 1, start = threadTimes().mainMs; turn % 16 !== 0 || sealed() < sealedEnd; turn++) {
    for (let i = 0; i < writesPerTurn; i++) put(store, Math.floor(Math.random() * keys))
    await endTurn(store)
    const written = threadTimes().mainMs
    for (let i = 0; i < readsPerTurn; i++) {
      setKey(Math.floor(Math.random() * keys))
      if (borrowPlain(store, key, 0, key.length) === undefined) throw new Error(`${key} is missing`)
    }
    const end = threadTimes().mainMs
    spent.writes += writesPerTurn
    spent.reads += readsPerTurn
    spent.writeMs += written - start
    spent.readMs += end - written
    spent.longestTurnMs = Math.max(spent.longestTurnMs, written - start)
    start = end
  }
  return spent
}

export async function measureOverwrites(keys: number) {
  using directory = temporaryDirectory()
  await using store = await openStore(directory.path, {
    memtableBytesMax: memtableBytesMaxFor(memoryBytes),
    mappedBytes: memoryBytes / 2,
    blocksWriters: false,
  })
  for (let number = 0; number < keys; number++) {
    put(store, number)
    if (number % writesPerTurn === 0) await endTurn(store)
  }
  await store.compactRange()
  // Until memtables have their full size.
  await overwrite(store, keys)
  await settle(store)
  const [flushedBefore, compactedBefore] = [count(store, 'recordsFlushed'), count(store, 'recordsCompacted')]
  const before = threadTimes()
  const { writes, reads, writeMs, readMs, longestTurnMs } = await overwrite(store, keys)
  await settle(store)
  const after = threadTimes()
  const flushed = count(store, 'recordsFlushed') - flushedBefore
  const compacted = count(store, 'recordsCompacted') - compactedBefore
  const backgroundUs = 1000 * (after.allMs - after.mainMs - (before.allMs - before.mainMs))
  const [readUs, writeUs] = [(1000 * readMs) / reads, (1000 * writeMs) / writes]
  return {
    bench: 'compaction',
    keys,
    writes,
    flushesPerWrite: rounded(flushed / writes),
    rewritesPerWrite: rounded(compacted / writes),
    backgroundUsPerRecord: rounded(backgroundUs / (flushed + compacted)),
    backgroundUsPerWrite: rounded(backgroundUs / writes),
    readUs: rounded(readUs),
    writeUs: rounded(writeUs),
    operationUs: rounded(0.7 * readUs + 0.3 * (writeUs + backgroundUs / writes)),
    longestTurnMs: rounded(longestTurnMs),
  }
}

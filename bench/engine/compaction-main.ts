import { randomFillSync } from 'node:crypto'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { hybridTimeOf, memtableBytesMaxFor, openStore, type Store } from '@caskade/engine'
import { option, rounded, startBench, temporaryDirectory, threadTimes } from '../runner/index.js'

const { options, report, save } = startBench('compaction', {
  keys: option.counts([1_000_000, 10_000_000], 'of the stores; the last is compared with the first', 1, 1e10 - 1),
})

const memoryBytes = 8 * 2 ** 30
const writesPerTurn = 1000
const readsPerTurn = 500

const key = Buffer.from('benchmark:0000000000')
const noise = randomFillSync(Buffer.alloc(1 << 20))
const value = Buffer.from('{"name":"a field of a record","state":"active"}'.padStart(100))
let version = hybridTimeOf(Date.now())

function setKey(number: number): void {
  for (let at = key.length - 1, rest = number; at >= 10; at--, rest = Math.floor(rest / 10)) key[at] = 48 + (rest % 10)
}

function put(store: Store, number: number): void {
  setKey(number)
  const from = Math.floor(Math.random() * (noise.length - 50))
  for (let i = 0; i < 50; i++) value[i] = noise[from + i]!
  store.putFrom(key, 0, key.length, value, 0, value.length, 0, 0, ++version)
}

const endTurn = (store: Store): Promise<unknown> => store.backpressure() ?? nextTurn()
const count = (store: Store, name: string): number => store.stats().details[`lsm.${name}`]!

async function settle(store: Store): Promise<void> {
  while (count(store, 'memtables') > 1 || count(store, 'debtBytes') > 0) await sleep(50)
}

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
      if (store.borrow(key, 0, key.length) === undefined) throw new Error(`${key} is missing`)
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

async function measure(keys: number) {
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

const results: Awaited<ReturnType<typeof measure>>[] = []
for (const keys of options.keys) results.push(await measure(keys))
const [first, last] = [results[0]!, results.at(-1)!]
const ratio = rounded(last.operationUs / first.operationUs)
report(...results, { bench: 'compaction', subject: `${last.keys} keys`, bestPeer: `${first.keys} keys`, ratio })
save({ memoryBytes })

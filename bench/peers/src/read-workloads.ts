import { uniformNumbers, zipfianNumbers } from './key-numbers.js'
import { measured, measuredReads, type Stats, withoutLatencies } from './measured.js'
import type { PeerStore } from './peer-store.js'
import type { Records } from './records.js'

const manyKeys = 32
const readsMax = 1_000_000
/** Reads before the measurement, so that V8 has compiled the code. */
const warmUpReads = 20_000
const shortScanRecords = 100
const shortScansMax = 5_000

function requireFound(bench: string, found: number, expected: number): void {
  if (found !== expected) throw new Error(`${bench}: ${found} of ${expected} found`)
}

async function readOneByOne(bench: string, n: number, store: PeerStore, read: () => boolean): Promise<Stats> {
  for (let i = 0; i < warmUpReads; i++) read()
  let found = 0
  const stats = await measuredReads(store, bench, n, async (timer) => {
    for (let i = 0; i < n; i++) {
      if (timer.due()) {
        const begun = timer.begin()
        if (read()) found++
        timer.end(begun)
      } else if (read()) found++
    }
  })
  requireFound(bench, found, bench === 'get-absent' ? 0 : n)
  return stats
}

async function readMany(
  bench: string,
  n: number,
  store: PeerStore,
  key: () => Uint8Array,
  valueBytes: number,
): Promise<Stats> {
  const count = Math.ceil(n / manyKeys) * manyKeys
  for (let i = 0; i < warmUpReads; i += manyKeys) await store.getMany!(Array.from({ length: manyKeys }, key))
  let found = 0
  const stats = await measuredReads(store, bench, count, async () => {
    for (let i = 0; i < count; i += manyKeys) {
      const values = await store.getMany!(Array.from({ length: manyKeys }, key))
      for (const value of values) if (value !== undefined && value !== null && value.length === valueBytes) found++
    }
  })
  requireFound(bench, found, bench === 'get-absent' ? 0 : count)
  return withoutLatencies(stats)
}

async function scanShort(store: PeerStore, n: number, key: () => Uint8Array): Promise<Stats> {
  const { scanFrom } = store
  let found = 0
  const stats = await measured('scan-100', n, async (timer) => {
    for (let i = 0; i < n; i++) {
      const begun = timer.begin()
      found += await scanFrom!(key(), shortScanRecords)
      timer.end(begun)
    }
  })
  // A few scans begin so near to the last key that they are shorter.
  if (found < 0.9 * n * shortScanRecords) throw new Error(`scan-100: ${found} records in ${n} scans`)
  return stats
}

/** Runs every read workload that the store supports. */
export async function* reads(store: PeerStore, records: Records): AsyncGenerator<Stats> {
  const n = Math.min(readsMax, records.count)
  const number = uniformNumbers(records.count)
  const popular = zipfianNumbers(records.count, n)
  const { valueBytes } = records
  const present = () => records.key(number())
  const skewed = () => records.key(popular())
  const absent = () => records.absentKey(number())
  const { get, getBorrowed } = store
  if (get !== undefined) {
    yield readOneByOne('get-present', n, store, () => get(present())?.length === valueBytes)
    if (getBorrowed !== undefined)
      yield readOneByOne('get-borrowed', n, store, () => getBorrowed(present()) === valueBytes)
    yield readOneByOne('get-zipf', n, store, () => get(skewed())?.length === valueBytes)
    yield readOneByOne('get-absent', n, store, () => get(absent()) !== undefined)
  } else {
    yield readMany('get-present', n, store, present, valueBytes)
    yield readMany('get-zipf', n, store, skewed, valueBytes)
    yield readMany('get-absent', n, store, absent, valueBytes)
  }
  if (store.getMany !== undefined) yield readMany('get-many', n, store, present, valueBytes)
  // First, so that the full scan runs compiled code.
  if (store.scanFrom !== undefined) yield scanShort(store, Math.min(shortScansMax, records.count), present)
  yield withoutLatencies(
    await measured('scan-full', records.count, async () =>
      requireFound('scan-full', await store.scan(), records.count),
    ),
  )
  const { scanBorrowed } = store
  if (scanBorrowed === undefined) return
  for (let i = 0; i < warmUpReads; i += shortScanRecords) scanBorrowed(shortScanRecords)
  yield withoutLatencies(
    await measured('scan-borrowed', records.count, async () =>
      requireFound('scan-borrowed', scanBorrowed(Infinity), records.count),
    ),
  )
}

/** Throws if one of a thousand records is missing or wrong. */
export async function checkSample(store: PeerStore, records: Records): Promise<void> {
  const step = Math.max(1, Math.floor(records.count / 1000))
  for (let i = 0; i < records.count; i += step) {
    const value = await readOne(store, records.key(i))
    if (value === undefined || value === null || Buffer.compare(value, records.value(i)) !== 0)
      throw new Error(`record ${i} was acknowledged before the kill and is not there`)
  }
}

export async function readOne(store: PeerStore, key: Uint8Array): Promise<Uint8Array | null | undefined> {
  return store.get !== undefined ? store.get(key) : (await store.getMany!([key]))[0]
}

import { setImmediate as turn } from 'node:timers/promises'
import { diskBytes, rounded } from '@caskade/bench'
import { type OpenOptions, openStore, type Store } from '@caskade/engine'
import { Keydir } from '@caskade/engine/testing'
import { keyBytes, writeKey } from './key-bytes.js'
import { uniformNumbers } from './key-numbers.js'
import { measured, type Stats } from './measured.js'
import type { OperationTimer } from './operation-timer.js'
import { halfCompressible, valueBytes } from './records.js'

export interface BitcaskStats extends Stats {
  bytesPerKey?: number
  /** The maximum while the second half of the keys was inserted. */
  bytesPerKeyMax?: number
  /** Bytes on disk for each live byte: the maximum, and the mean of the last third of the run. */
  diskRatioMax?: number
  diskRatio?: number
  merges?: number
}

export type BitcaskPhase = 'keydir' | 'fill' | 'open-snapshot' | 'open-hints' | 'open-killed' | 'overwrite'

export interface BitcaskRequest {
  phase: BitcaskPhase
  directory: string
  keys: number
  /** Puts for each key in the phase `overwrite`. */
  rounds: number
}

const options: OpenOptions = { store: 'bitcask' }
const keysPerSample = 100_000
/** With so many keys, a close always writes a keydir snapshot. */
const snapshotKeysMin = 1_000_000
/** After so many puts the event loop can handle other events, as in a server. */
const putsPerTurn = 256
const diskSampleMs = 250
const values = Array.from({ length: 1 << 10 }, (_, i) => halfCompressible(i))

export async function* phase(request: BitcaskRequest): AsyncGenerator<BitcaskStats> {
  yield runBitcaskPhase(request)
}

export async function runBitcaskPhase({ phase, directory, keys, rounds }: BitcaskRequest): Promise<BitcaskStats> {
  switch (phase) {
    case 'keydir':
      return fillKeydir(keys)
    case 'fill':
      return fill(directory, keys)
    case 'overwrite':
      return overwrite(directory, keys, rounds)
    default:
      return reopen(phase, directory, keys)
  }
}

/** Measures what a put of a new key does in the keydir. There is no store. */
async function fillKeydir(keys: number): Promise<BitcaskStats> {
  const keydir = new Keydir()
  let bytesPerKeyMax = 0
  const stats = await measured('keydir-insert', keys, async (timer) => {
    for (let i = 0; i < keys; i++) {
      const due = timer.due()
      const begun = due ? timer.begin() : 0
      const hash = mix(i)
      const slot = mix(hash ^ 0x5bd1e995) >>> 18
      keydir.find(slot, hash)
      keydir.insert(slot, hash, i & 8191, 4096 + 4 * (i & 0xfff_ffff))
      if (due) timer.end(begun)
      if (i % keysPerSample === 0 && 2 * i > keys) bytesPerKeyMax = Math.max(bytesPerKeyMax, keydir.byteLength / i)
    }
  })
  const bytesPerKey = keydir.byteLength / keys
  return { ...stats, bytesPerKey: rounded(bytesPerKey), bytesPerKeyMax: rounded(bytesPerKeyMax || bytesPerKey) }
}

/** The finalizer of MurmurHash3. Different numbers have different results. */
function mix(number: number): number {
  let mixed = Math.imul(number ^ (number >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) >>> 0
}

/** Puts `count` records, with the pauses of `backpressure()`. The timer also counts the time of other events. */
async function put(store: Store, count: number, number: (i: number) => number, timer?: OperationTimer): Promise<void> {
  const key = Buffer.alloc(keyBytes)
  for (let i = 0; i < count; i++) {
    const due = timer?.due() ?? false
    const begun = due ? timer!.begin() : 0
    writeKey(key, 0, number(i))
    store.putSync(key, values[i % values.length]!)
    const pause = store.backpressure()
    if (pause !== undefined) await pause
    if (due) timer!.end(begun)
    if (i % putsPerTurn === 0) await turn()
  }
}

/** Fills a store and measures the time to close it. */
async function fill(directory: string, keys: number): Promise<BitcaskStats> {
  const store = await openStore(directory, options)
  await put(store, keys, (i) => i)
  await store.flush()
  const begun = performance.now()
  await store.close()
  return { bench: 'bitcask-close', n: keys, maxUs: since(begun), diskBytes: diskBytes(directory) }
}

const since = (begun: number) => Math.round((performance.now() - begun) * 1000)

/**
 * Measures the time to open the store and read a key. The process is then killed. `open-snapshot` first writes a record,
 * which outdates the keydir snapshot. `open-hints` writes half a data file, which has no hint for the phase after it.
 */
async function reopen(phase: BitcaskPhase, directory: string, keys: number): Promise<BitcaskStats> {
  const begun = performance.now()
  const cpu = process.cpuUsage()
  let source: unknown
  const store = await openStore(directory, {
    ...options,
    onEvent: ({ name, details }) => {
      if (name === 'recovered') source = details?.source
    },
  })
  const key = Buffer.alloc(keyBytes)
  writeKey(key, 0, keys - 1)
  if (store.getSync(key)?.length !== valueBytes) throw new Error(`key ${keys - 1} was acknowledged and is not there`)
  const maxUs = since(begun)
  const { user, system } = process.cpuUsage(cpu)
  const expected = phase === 'open-snapshot' ? 'snapshot' : 'hints'
  if (source !== expected && keys >= snapshotKeysMin) throw new Error(`${phase} was from ${source}`)
  if (phase === 'open-snapshot') await put(store, 1, (i) => i)
  if (phase === 'open-hints') await put(store, Math.min(keys, 450_000), (i) => i)
  return {
    bench: phase,
    n: keys,
    maxUs,
    cpuUsPerOp: Number(((user + system) / keys).toFixed(3)),
    rssBytes: process.memoryUsage.rss(),
  }
}

/** Overwrites random keys long enough for the disk use to become stable. */
async function overwrite(directory: string, keys: number, rounds: number): Promise<BitcaskStats> {
  const store = await openStore(directory, options)
  const number = uniformNumbers(keys)
  const ratios: number[] = []
  const sampler = setInterval(() => {
    ratios.push(diskBytes(directory) / store.stats().details['bitcask.liveBytes']!)
  }, diskSampleMs)
  const stats = await measured('overwrite-merging', keys * rounds, (timer) => put(store, keys * rounds, number, timer))
  clearInterval(sampler)
  const last = ratios.slice(Math.floor((2 * ratios.length) / 3))
  const merges = store.stats().details['bitcask.merges']!
  await store.close()
  return {
    ...stats,
    diskBytes: diskBytes(directory),
    diskRatioMax: rounded(Math.max(...ratios)),
    diskRatio: rounded(last.reduce((sum, ratio) => sum + ratio, 0) / Math.max(last.length, 1)),
    merges,
  }
}

import { diskBytes, residentBytes, rounded } from '@caskade/bench'
import { openStore } from '@caskade/engine'
import { keyBytes, writeKey } from './key-bytes.js'
import { uniformNumbers } from './key-numbers.js'
import { measured, type Stats } from './measured.js'
import { halfCompressible } from './records.js'

/** Key and value together are 100 bytes. */
const largeValueBytes = 100 - keyBytes
const valuePool = 1 << 16
const readsMax = 200_000
/** The time and the memory of the process are read once in so many puts. */
const putsPerSample = 4096
const reportEveryMs = 1000

export interface LargeStats extends Stats {
  /** The slowest ten seconds. */
  slowestOpsPerSec?: number
}

export interface LargeRequest {
  step: 'load' | 'read'
  store: 'lsm' | 'bitcask'
  directory: string
  keys: number
  quiet: boolean
}

export const phase = (request: LargeRequest): AsyncGenerator<LargeStats> =>
  request.step === 'load' ? load(request) : reopenAndRead(request)

/** The lowest mean of `width` consecutive rates; `undefined` if there are fewer. */
export function slowestWindow(rates: readonly number[], width: number): number | undefined {
  let lowest: number | undefined
  for (let end = width; end <= rates.length; end++) {
    const mean = Math.round(rates.slice(end - width, end).reduce((sum, rate) => sum + rate, 0) / width)
    if (lowest === undefined || mean < lowest) lowest = mean
  }
  return lowest
}

/** Puts the keys number 0 to `keys`, which are in random order. Leaves the store open. */
async function* load({ directory, keys, quiet, store: kind }: LargeRequest): AsyncGenerator<LargeStats> {
  const store = await openStore(directory, { store: kind })
  const key = Buffer.alloc(keyBytes)
  const values = Array.from({ length: valuePool }, (_, i) => halfCompressible(i, largeValueBytes))
  const rates: number[] = []
  const memory: ReturnType<typeof residentBytes>[] = []
  let last = { puts: 0, atMs: performance.now() }
  const sample = (puts: number): void => {
    const atMs = performance.now()
    if (atMs - last.atMs < reportEveryMs) return
    memory.push(residentBytes())
    rates.push(Math.round(((puts - last.puts) / (atMs - last.atMs)) * 1000))
    last = { puts, atMs }
    const mebibytes = Math.round(memory.at(-1)!.rss / 2 ** 20)
    if (!quiet) console.error(`${rounded((100 * puts) / keys, 1)} %, ${rates.at(-1)} puts/s, ${mebibytes} MiB resident`)
  }
  const stats = await measured('large-load', keys, async (timer) => {
    for (let i = 0; i < keys; i++) {
      const due = timer.due()
      const begun = due ? timer.begin() : 0
      writeKey(key, 0, i)
      store.putSync(key, values[i % valuePool]!)
      const pause = store.backpressure()
      if (pause !== undefined) await pause
      if (due) timer.end(begun)
      if (i % putsPerSample === 0) sample(i)
    }
  })
  memory.push(residentBytes())
  yield {
    ...stats,
    slowestOpsPerSec: slowestWindow(rates, 10),
    rssBytes: Math.max(...memory.map(({ rss }) => rss)),
    anonymousBytes: Math.max(...memory.map(({ anonymous }) => anonymous)),
    diskBytes: diskBytes(directory),
  }
}

/** Opens the store after the process of `load` was killed, and reads random keys. */
async function* reopenAndRead({ directory, keys, store: kind }: LargeRequest): AsyncGenerator<LargeStats> {
  const openedAt = performance.now()
  const store = await openStore(directory, { store: kind })
  const key = Buffer.alloc(keyBytes)
  const read = (i: number) => {
    writeKey(key, 0, i)
    if (store.getSync(key)?.length !== largeValueBytes) throw new Error(`key ${i} was acknowledged and is not there`)
  }
  read(keys - 1)
  yield { bench: 'large-reopen', n: keys, maxUs: Math.round((performance.now() - openedAt) * 1000) }

  const n = Math.min(readsMax, keys)
  const number = uniformNumbers(keys)
  const stats = await measured('large-get', n, async (timer) => {
    for (let i = 0; i < n; i++) {
      const due = timer.due()
      const begun = due ? timer.begin() : 0
      read(number())
      if (due) timer.end(begun)
    }
  })
  yield { ...stats, anonymousBytes: residentBytes().anonymous, diskBytes: diskBytes(directory) }
  await store.close()
}

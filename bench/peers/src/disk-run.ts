import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { diskBytes, ioCounters, rounded } from '@caskade/bench'
import { scattered, uniformNumbers } from './key-numbers.js'
import { type ByteStoreRequest, byteStores } from './stores/byte-stores.js'
import { fromWriters, keyOf } from './workloads-run.js'

export interface DiskRequest extends ByteStoreRequest {
  liveMib: number
  valueBytes: number
  /** Absent for full speed. */
  mibPerSecond?: number | undefined
  seconds: number
  idleSeconds: number
}

export interface DiskStats {
  /** The number of overwrites. */
  n: number
  peakBytes: number
  idleBytes: number
  mibPerSecond: number
  /** Bytes written to files for each byte of the overwriting values. */
  amplification: number
}

const mib = 2 ** 20
const poolBytes = 4 * mib
const sampleMs = 50

/** For `runPhase`. Fills a store in random order, overwrites random keys, and leaves it idle. */
export async function* phase(request: DiskRequest): AsyncGenerator<DiskStats, undefined> {
  const { directory, liveMib, valueBytes, mibPerSecond = Infinity, seconds, idleSeconds } = request
  const store = await byteStores[request.subject]!(request)
  const keys = Math.ceil((liveMib * mib) / valueBytes)
  const pool = randomBytes(poolBytes + valueBytes)
  const [offset, key] = [uniformNumbers(poolBytes), uniformNumbers(keys, 2)]
  let [peakBytes, sampledMs] = [0, 0]
  const sample = (): number => {
    const bytes = diskBytes(directory)
    peakBytes = Math.max(peakBytes, bytes)
    sampledMs = performance.now()
    return bytes
  }
  const put = (i: number): unknown => {
    // No timer takes these samples, because writers may keep the event loop from turning.
    if (performance.now() - sampledMs > sampleMs) sample()
    const at = offset()
    return store.put(keyOf(i), pool.subarray(at, at + valueBytes))
  }
  await fromWriters(keys, (i) => put(scattered(i, keys)))

  const [before, startMs] = [ioCounters(), performance.now()]
  const elapsedSeconds = (): number => (performance.now() - startMs) / 1000
  let n = 0
  const writer = async (): Promise<void> => {
    do {
      if (n > 0 && (n * valueBytes) / mib / mibPerSecond > elapsedSeconds()) await sleep(10)
      else {
        n++
        await put(key())
      }
    } while (elapsedSeconds() < seconds)
  }
  await Promise.all(Array.from({ length: 8 }, writer))
  const writeSeconds = elapsedSeconds()
  for (; elapsedSeconds() < writeSeconds + idleSeconds; await sleep(sampleMs)) sample()
  const idleBytes = sample()
  const amplification = rounded((ioCounters().writtenBytes - before.writtenBytes) / (n * valueBytes), 1)
  await store.close()
  yield { n, peakBytes, idleBytes, mibPerSecond: rounded((n * valueBytes) / mib / writeSeconds, 1), amplification }
}

import { createCipheriv } from 'node:crypto'
import { createHistogram } from 'node:perf_hooks'
import { ioCounters, rounded } from '@caskade/bench'
import { Random } from '@caskade/loadgen/random'
import { Zipfian } from '@caskade/loadgen/zipfian'
import { scattered, uniformNumbers } from './key-numbers.js'
import { type ByteStore, type ByteStoreRequest, byteStores } from './stores/byte-stores.js'

export interface MemoryRequest extends ByteStoreRequest {
  keys: number
  /** Without it, the store is filled. */
  distribution?: string
  /** Percent of the requests. */
  writes: number
  seconds: number
}

export interface MemoryStats {
  n: number
  opsPerSec: number
  /** For each request, including the reads of compactions. */
  readKib: number
  cpuUsPerOp: number
  p99Us: number
}

const valueBytes = 100
const keyOf = (i: number): string => `user:${String(i).padStart(15, '0')}`
export const recordBytes: number = keyOf(0).length + valueBytes
const callers = 32

/** Incompressible bytes that are the same in every process. */
const pool = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(
  Buffer.alloc((1 << 20) + valueBytes),
)
const offsetOf = (i: number): number => Math.imul(i + 1, 0x85ebca6b) >>> 12
const valueAt = (i: number): Buffer => pool.subarray(offsetOf(i), offsetOf(i) + valueBytes)

type MemoryStore = Pick<ByteStore, 'get' | 'put' | 'compact' | 'close'> & {
  /** For the fill, if single puts are much slower. */
  putMany?(records: [string, Uint8Array][]): Promise<unknown>
}

/** Each has its default settings. */
export const memoryStores: Readonly<Record<string, (request: ByteStoreRequest) => Promise<MemoryStore>>> = {
  'caskade-lsm': byteStores['caskade-lsm']!,
  'classic-level': byteStores['classic-level']!,
  async 'rocksdb-native'({ directory }) {
    const { default: RocksDB } = await import('rocksdb-native')
    const db = new RocksDB(directory, {})
    await db.ready()
    return {
      put: (key, value) => db.put(Buffer.from(key), value),
      get: async (key) => (await db.get(Buffer.from(key))) ?? undefined,
      putMany(records) {
        const batch = db.write({ capacity: records.length, autoDestroy: true })
        for (const [key, value] of records) batch.tryPut(Buffer.from(key), value)
        return batch.flush()
      },
      compact: () => db.compactRange(),
      close: () => db.close(),
    }
  },
}

async function fill(store: MemoryStore, keys: number): Promise<void> {
  for (let first = 0; first < keys; first += 1000) {
    const records = Array.from({ length: Math.min(1000, keys - first) }, (_, i): [string, Uint8Array] => [
      keyOf(first + i),
      valueAt(first + i),
    ])
    await (store.putMany?.(records) ?? Promise.all(records.map(([key, value]) => store.put(key, value))))
  }
  await store.compact?.()
  await store.close()
}

async function measure(store: MemoryStore, pick: () => number, request: MemoryRequest): Promise<MemoryStats> {
  const percent = uniformNumbers(100, 2)
  const latencies = createHistogram()
  const [before, cpuBefore, startMs] = [ioCounters(), process.cpuUsage(), performance.now()]
  const call = async (): Promise<void> => {
    for (let atMs = performance.now(); atMs < startMs + 1000 * request.seconds;) {
      const i = pick()
      if (percent() < request.writes) await store.put(keyOf(i), valueAt(i))
      else if (!valueAt(i).equals((await store.get(keyOf(i))) ?? pool)) throw new Error(`key ${i} has a wrong value`)
      const endMs = performance.now()
      latencies.record(Math.ceil(1000 * (endMs - atMs)) || 1)
      atMs = endMs
    }
  }
  await Promise.all(Array.from({ length: callers }, call))
  const { user, system } = process.cpuUsage(cpuBefore)
  const n = latencies.count
  return {
    n,
    opsPerSec: Math.round((1000 * n) / (performance.now() - startMs)),
    readKib: rounded((ioCounters().readBytes - before.readBytes) / 1024 / n),
    cpuUsPerOp: rounded((user + system) / n, 1),
    p99Us: latencies.percentile(99),
  }
}

/** For `runPhase`. */
export async function* phase(request: MemoryRequest): AsyncGenerator<MemoryStats, undefined> {
  const { keys, distribution } = request
  const store = await memoryStores[request.subject]!(request)
  if (distribution === undefined) return void (await fill(store, keys))
  const zipfian = distribution === 'zipf' ? new Zipfian(new Random(1), keys) : undefined
  const pick = zipfian === undefined ? uniformNumbers(keys) : (): number => scattered(zipfian.next(), keys)
  await measure(store, pick, request)
  yield await measure(store, pick, request)
}

import { rounded, timed } from '@caskade/bench'
import { scattered, uniformNumbers } from './key-numbers.js'
import type { Measurement } from './measurement.js'
import { halfCompressible } from './records.js'
import { type ByteStore, type ByteStoreRequest, byteStores } from './stores/byte-stores.js'

export interface WorkloadRequest extends ByteStoreRequest {
  workload: 'fill' | 'compact' | 'scan' | 'put'
  keys: number
  valueBytes: number
  operations: number
}

export type WorkloadStats = Omit<Measurement, 'bench' | 'subject'>

const scanLengthMax = 100

export const keyOf = (i: number): string => `user${String(i).padStart(12, '0')}`

/** Calls `run` for each number below `count`, from 8 concurrent writers. */
export async function fromWriters(count: number, run: (i: number) => unknown): Promise<void> {
  let next = 0
  const writer = async () => {
    while (next < count) await run(next++)
  }
  await Promise.all(Array.from({ length: 8 }, writer))
}

/** Repeats `run` one call at a time, and measures the second half. */
async function afterWarmUp(n: number, run: (i: number) => unknown): Promise<WorkloadStats> {
  const repeat = async (first: number) => {
    for (let i = first; i < first + n; i++) await run(i)
  }
  await repeat(0)
  const { us, cpuUs } = await timed(() => repeat(n))
  return { n, opsPerSec: Math.round((n / us) * 1e6), cpuUsPerOp: rounded(cpuUs / n) }
}

type Workload = (store: ByteStore, request: WorkloadRequest) => Promise<WorkloadStats | undefined>

const workloads: Record<WorkloadRequest['workload'], Workload> = {
  async fill(store, { keys, valueBytes }) {
    await fromWriters(keys, (i) => store.put(keyOf(scattered(i, keys)), halfCompressible(i, valueBytes)))
    return undefined
  },
  async compact(store) {
    await store.compact?.()
    return undefined
  },
  async scan(store, { keys, operations }) {
    if (store.scan === undefined) return undefined
    const [start, length] = [uniformNumbers(keys - scanLengthMax), uniformNumbers(scanLengthMax, 2)]
    return afterWarmUp(operations, async () => {
      const limit = 1 + length()
      const entries = await store.scan!(keyOf(start()), limit)
      if (entries.length !== limit) throw new Error(`a scan of ${limit} records has found ${entries.length}`)
    })
  },
  put(store, { operations, valueBytes }) {
    const value = halfCompressible(0, valueBytes)
    return afterWarmUp(operations, (i) => store.put(keyOf(i), value))
  },
}

/** For `runPhase`. */
export async function* phase(request: WorkloadRequest): AsyncGenerator<WorkloadStats, undefined> {
  const store = await byteStores[request.subject]!(request)
  const stats = await workloads[request.workload](store, request)
  await store.close()
  if (stats !== undefined) yield stats
}

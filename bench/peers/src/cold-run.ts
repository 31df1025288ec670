import { createCipheriv } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { evictRecords, ioCounters, median, rounded } from '@caskade/bench'
import { uniformNumbers } from './key-numbers.js'
import { type ByteStore, type ByteStoreRequest, byteStores } from './stores/byte-stores.js'
import { keyOf } from './workloads-run.js'

export interface ColdRequest extends ByteStoreRequest {
  action: 'fill' | 'read'
  keys: number
  reads: number
  rounds: number
}

/** Each figure is the median of the rounds. The first two are for one call, or for one key of `getMany`. */
export interface ColdStats {
  bench: string
  n: number
  readKib: number
  loopFaults: number
  /** The longest time between two turns of the event loop. */
  maxUs: number
  opsPerSec: number
}

export const valueBytes = 1000
const keysPerCall = 50
const readers = 32
const poolBytes = 1 << 24

/** Incompressible bytes that are the same in every process. */
const pool = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(
  Buffer.alloc(poolBytes + valueBytes),
)

function valueAt(i: number): Buffer {
  const at = Math.imul(i + 1, 0x85ebca6b) >>> 8
  return pool.subarray(at, at + valueBytes)
}

function check(i: number, found: Uint8Array | undefined): void {
  if (found === undefined || !valueAt(i).equals(found)) throw new Error(`key ${i} has a wrong value`)
}

/** Returns the workloads that a store has, each with its number of operations. */
function workloadsOf(store: ByteStore, { keys, reads }: ColdRequest): [string, number, () => Promise<unknown>][] {
  const pick = uniformNumbers(keys - keysPerCall)
  const repeated = (count: number, run: () => Promise<void>) => async () => {
    for (let i = 0; i < count; i++) await run()
  }
  const get = async (i = pick()) => check(i, await store.get(keyOf(i)))
  const getMany = async () => {
    const picked = Array.from({ length: keysPerCall }, pick)
    const found = await store.getMany(picked.map(keyOf))
    for (const [j, i] of picked.entries()) check(i, found[j])
  }
  const scan = async () => {
    const { length } = await store.scanLater!(keyOf(pick()), keysPerCall)
    if (length !== keysPerCall) throw new Error(`a scan of ${keysPerCall} records has found ${length}`)
  }
  const [calls, each, scans] = [keysPerCall, readers, 4].map((share) => Math.ceil(reads / share)) as [
    number,
    number,
    number,
  ]
  const all: ReturnType<typeof workloadsOf> = [
    ['get', reads, repeated(reads, get)],
    ['get-many', calls * keysPerCall, repeated(calls, getMany)],
    ['get-32-readers', each * readers, () => Promise.all(Array.from({ length: readers }, repeated(each, get)))],
  ]
  return store.scanLater === undefined ? all : [...all, ['scan-50', scans, repeated(scans, scan)]]
}

async function measureRound(
  directory: string,
  n: number,
  run: () => Promise<unknown>,
): Promise<Omit<ColdStats, 'bench' | 'n'>> {
  evictRecords(directory)
  await sleep(5)
  const before = ioCounters()
  const startMs = performance.now()
  let [lastMs, stallMs] = [startMs, 0]
  const tick = (): void => {
    stallMs = Math.max(stallMs, performance.now() - lastMs)
    lastMs = performance.now()
  }
  const timer = setInterval(tick, 1)
  await run().finally(() => clearInterval(timer))
  tick()
  const after = ioCounters()
  return {
    readKib: rounded((after.readBytes - before.readBytes) / 1024 / n, 1),
    loopFaults: rounded((after.loopFaults - before.loopFaults) / n),
    maxUs: Math.round(1000 * stallMs),
    opsPerSec: Math.round((1000 * n) / (lastMs - startMs)),
  }
}

async function fill(store: ByteStore, keys: number): Promise<void> {
  for (let first = 0; first < keys; first += 1000) {
    const numbers = Array.from({ length: Math.min(1000, keys - first) }, (_, i) => first + i)
    await Promise.all(numbers.map((i) => store.put(keyOf(i), valueAt(i))))
  }
  // A compaction that is left over would count as reads.
  await store.compact?.()
}

/** For `runPhase`. */
export async function* phase(request: ColdRequest): AsyncGenerator<ColdStats, undefined> {
  const store = await byteStores[request.subject]!(request)
  if (request.action === 'fill') await fill(store, request.keys)
  else
    for (const [name, n, run] of workloadsOf(store, request)) {
      // The first round compiles the code, and loads most filters and indexes.
      await measureRound(request.directory, n, run)
      const rounds: Awaited<ReturnType<typeof measureRound>>[] = []
      for (let i = 0; i < request.rounds; i++) rounds.push(await measureRound(request.directory, n, run))
      const of = (field: keyof (typeof rounds)[number]): number => median(rounds.map((round) => round[field]))
      const figures = { readKib: of('readKib'), loopFaults: of('loopFaults'), maxUs: of('maxUs') }
      yield { bench: `cold-${name}`, n, ...figures, opsPerSec: of('opsPerSec') }
    }
  await store.close()
}

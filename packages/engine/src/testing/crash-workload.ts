import { hybridTimeOf, stampOf } from '../bytes/hybrid-time.js'
import type { Snapshot, Store } from '../interface/store.js'
import { SeededRandom } from './seeded-random.js'
import { stampOptions } from './stamp-options.js'

/**
 * One step (a store operation, such as a write or a flush) of the deterministic workload for crash and fault tests. The
 * workload covers every kind of write and maintenance. Every second step writes a counter, so the store's content after
 * a crash shows how far the workload got.
 */
export interface WorkloadStep {
  name: string
  run(store: Store): Promise<unknown>
  /** Applies this workload operation to `model`, a map of the store's expected content. */
  apply(model: Map<string, string>): void
  /**
   * Whether this step and all earlier ones survive a power loss once `run` has resolved, with any durability setting.
   */
  syncs: boolean
  /**
   * Whether this step and all earlier ones survive a power loss once `run` has resolved, with the durability `sync`.
   */
  acknowledged: boolean
}

const bytes = (text: string) => new Uint8Array(Buffer.from(text))

export function crashWorkload(steps: number, seed = 1): WorkloadStep[] {
  const random = new SeededRandom(seed)
  const workload: WorkloadStep[] = []
  for (let i = 0; i < steps; i++) {
    workload.push(mark(i, random.chance(0.4)))
    if (i % 40 === 17) workload.push(step('flush', (store) => store.flush()))
    else if (i % 40 === 31) workload.push(step('sync', (store) => store.sync()))
    else if (i % 60 === 41) workload.push(step('compactRange', (store) => store.compactRange()))
    else if (i % 30 === 26) workload.push(ingest(i, random))
    else if (i % 100 === 77)
      workload.push({ ...step('clear', (store) => store.clear()), apply: (model) => model.clear() })
    else if (i % 15 === 11) workload.push(deleteRange(random))
    else if (i % 13 === 5) workload.push(useSnapshot())
    else workload.push(random.chance(0.3) ? batch(i, random) : single(i, random))
  }
  return workload
}

const step = (name: string, run: (store: Store) => Promise<unknown>): WorkloadStep => ({
  name,
  run,
  apply: () => {},
  syncs: true,
  acknowledged: true,
})

function deleteRange(random: SeededRandom): WorkloadStep {
  const [lower, upper] = [randomKey(random), randomKey(random)].sort() as [string, string]
  const acknowledged = random.chance(0.4)
  return {
    name: `delete from ${lower} to ${upper}`,
    run: (store) => write(store, acknowledged, () => store.deleteRangeSync({ gte: bytes(lower), lt: bytes(upper) })),
    apply: (model) => {
      for (const key of [...model.keys()]) if (key >= lower && key < upper) model.delete(key)
    },
    syncs: false,
    acknowledged,
  }
}

const snapshots = new WeakMap<Store, { snapshot: Snapshot; state: string }>()

/**
 * Returns a workload operation that checks that the previously opened snapshot still shows the same content, closes it,
 * and opens a new one.
 */
function useSnapshot(): WorkloadStep {
  return {
    ...step('snapshot', async (store) => {
      const last = snapshots.get(store)
      snapshots.delete(store)
      if (last !== undefined) {
        const found = storeState(store, last.snapshot)
        last.snapshot.close()
        if (found !== last.state) throw new Error(`the snapshot shows ${found}, not ${last.state}`)
      }
      const state = storeState(store)
      snapshots.set(store, { snapshot: store.snapshot(), state })
    }),
    syncs: false,
    acknowledged: false,
  }
}

/**
 * Returns a workload operation that ingests 15 records, overwriting keys that exist both in the memtable and in tables.
 */
function ingest(i: number, random: SeededRandom): WorkloadStep {
  const from = random.below(30)
  const records = Array.from({ length: 15 }, (_, n) => ({ key: `key${from + n}`, value: `${randomValue(i, random)}!` }))
  records.sort((a, b) => (a.key < b.key ? -1 : 1))
  return {
    ...step(`ingest from key${from}`, (store) =>
      store.ingest(records.map(({ key, value }) => ({ key: bytes(key), value: bytes(value) }))),
    ),
    apply: (model) => {
      for (const { key, value } of records) model.set(key, value)
    },
  }
}

/**
 * Returns a workload operation that writes the counter `i` to the key `mark`, so that the store's content shows how far
 * the workload got.
 */
function mark(i: number, acknowledged: boolean): WorkloadStep {
  return {
    name: `mark ${i}`,
    run: (store) => write(store, acknowledged, () => store.putSync(bytes('mark'), bytes(String(i)))),
    apply: (model) => model.set('mark', String(i)),
    syncs: false,
    acknowledged,
  }
}

/**
 * Performs a write, and waits for `durable` if `acknowledged` is set. Otherwise the write becomes durable with a later
 * sync.
 */
async function write(store: Store, acknowledged: boolean, apply: () => unknown): Promise<void> {
  apply()
  if (acknowledged) await store.durable()
}

/**
 * Returns the metadata to store with write `i`: 0 (none) if `i` is even, and otherwise alternately a write time and a
 * version.
 */
function stampFor(i: number): number {
  const writtenAt = 1_790_000_000_000 + 1000 * i
  return i % 2 === 0 ? 0 : i % 4 === 1 ? writtenAt : hybridTimeOf(writtenAt) + i
}
const stamped = (value: string, stamp: number) => (stamp === 0 ? value : `${value}@${stamp}`)

const randomKey = (random: SeededRandom) => `key${random.below(40)}`
const randomValue = (i: number, random: SeededRandom) =>
  `${i} `.repeat(1 + random.below(random.chance(0.1) ? 1500 : 80))

function single(i: number, random: SeededRandom): WorkloadStep {
  const key = randomKey(random)
  const acknowledged = random.chance(0.4)
  if (random.chance(0.25)) {
    return {
      name: `delete ${key}`,
      run: (store) => write(store, acknowledged, () => store.deleteSync(bytes(key))),
      apply: (model) => model.delete(key),
      syncs: false,
      acknowledged,
    }
  }
  const value = randomValue(i, random)
  return {
    name: `put ${key}`,
    run: (store) =>
      write(store, acknowledged, () => store.putSync(bytes(key), bytes(value), stampOptions(stampFor(i)))),
    apply: (model) => model.set(key, stamped(value, stampFor(i))),
    syncs: false,
    acknowledged,
  }
}

function batch(i: number, random: SeededRandom): WorkloadStep {
  const writes = Array.from({ length: 2 + random.below(12) }, () => ({
    key: randomKey(random),
    value: random.chance(0.25) ? undefined : randomValue(i, random),
  }))
  return {
    name: `batch of ${writes.length}`,
    run: (store) =>
      store.write(
        writes.map(({ key, value }) =>
          value === undefined
            ? { type: 'delete', key: bytes(key) }
            : { type: 'put', key: bytes(key), value: bytes(value), ...stampOptions(stampFor(i)) },
        ),
      ),
    apply: (model) => {
      for (const { key, value } of writes) {
        if (value === undefined) model.delete(key)
        else model.set(key, stamped(value, stampFor(i)))
      }
    },
    syncs: false,
    acknowledged: true,
  }
}

/** Serializes the content of a model or a store to one string, for comparisons. */
export function stateOf(content: Iterable<readonly [string, string]>): string {
  return JSON.stringify([...content].sort(([a], [b]) => (a < b ? -1 : 1)))
}

export function storeState(store: Store, snapshot?: Snapshot): string {
  const text = (value: Uint8Array) => Buffer.from(value).toString()
  const entries = store.scan(snapshot === undefined ? {} : { snapshot })
  return stateOf([...entries].map((entry) => [text(entry.key), stamped(text(entry.value), stampOf(entry))] as const))
}

/**
 * Computes the store's expected content throughout the workload. `states[n]` is the content after the first n
 * operations. `stepsTo` is the reverse: it maps a content to every such n.
 */
export function workloadStates(workload: readonly WorkloadStep[]): {
  states: string[]
  stepsTo: Map<string, number[]>
} {
  const model = new Map<string, string>()
  const states = [stateOf(model)]
  for (const { apply } of workload) {
    apply(model)
    states.push(stateOf(model))
  }
  const stepsTo = new Map<string, number[]>()
  for (const [steps, state] of states.entries()) stepsTo.set(state, [...(stepsTo.get(state) ?? []), steps])
  return { states, stepsTo }
}

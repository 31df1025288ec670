import { expect } from 'vitest'
import type { BitcaskOptions } from '../bitcask/bitcask-store.js'
import type { KeyRange, Store } from '../interface/store.js'
import type { LsmOptions } from '../lsm/lsm-store.js'
import { MemoryStore } from '../memory-store.js'
import { inKeyOrder } from './in-key-order.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { openInline } from './inline-store.js'
import type { StoreRun } from './operations.js'
import { PowerCutStorage } from './power-cut-storage.js'

/** Creates the reference model: an in-memory store whose results the store under test must match. */
export function modelRun({ deletesByKey }: Pick<Subject, 'deletesByKey'>): StoreRun {
  const memory = new MemoryStore({ clock: () => run.now })
  const run: StoreRun = {
    store: deletesByKey ? byKey(memory) : memory,
    snapshots: [],
    now: 1000,
    reopen: async () => {},
  }
  return run
}

/** Makes `deleteRangeSync` delete key by key, as an unordered store does. */
function byKey(store: Store): Store {
  const deleteRangeSync = (range: KeyRange) =>
    store.atomic(() => {
      for (const { key } of [...store.scan(range)]) store.deleteSync(key)
      return store.stats().sequence
    })
  return new Proxy(store, {
    get(target, name) {
      if (name === 'deleteRangeSync') return deleteRangeSync
      const member: unknown = Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}

/** A store configuration under test, which is compared with the model. */
export interface Subject {
  name: string
  /** Whether files are memory-mapped. Default: true. */
  mapped?: boolean
  /** Whether `deleteRange` deletes key by key, using one sequence number for each key. */
  deletesByKey: boolean
  open(storage: PowerCutStorage, clock: () => number): Promise<Store>
}

export const lsm = (options: Partial<LsmOptions> = {}, mapped = true): Subject => ({
  name: `lsm ${JSON.stringify(options)}, mapped ${mapped}`,
  mapped,
  deletesByKey: false,
  open: (storage, clock) => openInline(storage, { clock, ...options }),
})

export const bitcask = (options: Partial<BitcaskOptions> = {}, mapped = true): Subject => ({
  name: `bitcask ${JSON.stringify(options)}, mapped ${mapped}`,
  mapped,
  deletesByKey: true,
  open: async (storage, clock) => inKeyOrder(await openInlineBitcask(storage, { clock, ...options })),
})

export async function newRun(open: (clock: () => number) => Promise<Store>): Promise<StoreRun> {
  const opened = () => open(() => run.now)
  const run: StoreRun = {
    store: undefined as never,
    snapshots: [],
    now: 1000,
    reopen: async () => {
      await run.store.close()
      run.store = await opened()
    },
  }
  run.store = await opened()
  return run
}

export async function subjectRun({ open, mapped = true }: Subject): Promise<{ run: StoreRun; disk: PowerCutStorage }> {
  const disk = new PowerCutStorage({ mapped })
  const run = await newRun((clock) => {
    expect(disk.openFiles, 'files left open').toBe(0)
    return open(disk, clock)
  })
  return { run, disk }
}

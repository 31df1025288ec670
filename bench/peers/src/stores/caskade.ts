import { readCountsOf } from '@caskade/bench'
import { type OpenOptions, openStore } from '@caskade/engine'
import type { DurablePeerStore, Peer, PeerStore } from '../peer-store.js'

export const caskadeLsm: Peer = {
  settings:
    'defaults: durability interval, 64 MiB memtable, 64 MiB cache; put: putSync, and the pauses of backpressure(); ' +
    'borrowed: borrow and borrowRange; put-sync: put with durability sync',
  open: (directory) => openCaskade(directory, { store: 'lsm' }),
  openDurable: (directory) => openDurableCaskade(directory, { store: 'lsm' }),
}

export const caskadeBitcask: Peer = {
  settings:
    'defaults: durability interval; put: putSync, and the pauses of backpressure(); borrowed: borrow and borrowRange; ' +
    'put-sync: put with durability sync; no order, so no scan-100',
  open: (directory) => openCaskade(directory, { store: 'bitcask' }),
  openDurable: (directory) => openDurableCaskade(directory, { store: 'bitcask' }),
}

async function openCaskade(directory: string, options: OpenOptions): Promise<PeerStore> {
  const store = await openStore(directory, options)
  return {
    put(key, value) {
      store.putSync(key, value)
      return undefined
    },
    putBatch(keys, values) {
      store.writeSync(keys.map((key, i) => ({ type: 'put', key, value: values[i]! })))
      return undefined
    },
    pressure: () => store.backpressure(),
    get: (key) => store.getSync(key),
    getBorrowed(key) {
      const record = store.borrow(key, 0, key.length)
      return record === undefined ? -1 : record.valueEnd - record.valueStart
    },
    getMany: (keys) => store.getMany(keys),
    async scan() {
      let count = 0
      for (const { value } of store.scan()) if (value !== undefined) count++
      return count
    },
    scanBorrowed(limit) {
      let count = 0
      for (const { valueEnd, valueStart } of store.borrowRange({ limit })) if (valueEnd > valueStart) count++
      return count
    },
    ...(store.capabilities.ordered && {
      scanFrom(key: Uint8Array, limit: number) {
        let count = 0
        for (const { value } of store.scan({ gte: key, limit })) if (value !== undefined) count++
        return count
      },
    }),
    readCounts: () => readCountsOf(store.stats().details),
    async compact() {
      await store.flush()
      await store.compactRange()
    },
    close: () => store.close(),
  }
}

async function openDurableCaskade(directory: string, options: OpenOptions): Promise<DurablePeerStore> {
  const store = await openStore(directory, { ...options, durability: 'sync' })
  return { put: (key, value) => store.put(key, value), close: () => store.close() }
}

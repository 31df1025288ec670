import { expect } from 'vitest'
import type { BitcaskOptions } from '../bitcask/bitcask-store.js'
import type { LsmOptions } from '../lsm/lsm-store.js'
import { encryptedOn } from './encrypted-disk.js'
import { inKeyOrder } from './in-key-order.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { InlineStoreDisk, openInline } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { beyondCi, ciCases } from './rounds.js'
import { storeSuite } from './store-suite.js'
import type { StoreLocation } from './suite/suite-store.js'

// The store suite on a simulated disk, with background jobs on the calling thread.
const memtableBytes = 64 << 10
const changesBytes = 2 << 20

function onInlineDisk(mapped: boolean, options: Partial<LsmOptions> = {}): () => StoreLocation {
  return () => {
    const disk = new InlineStoreDisk({ mapped })
    return {
      persistent: true,
      open: ({ clock }) => disk.open({ ...options, clock, memtableBytes, changesBytes }),
      dispose: () => disk.expectNothingOpen(),
    }
  }
}

function bitcaskOnInlineDisk(mapped: boolean, options: Partial<BitcaskOptions> = {}): () => StoreLocation {
  return () => {
    const storage = new PowerCutStorage({ mapped })
    return {
      persistent: true,
      open: async ({ clock }) =>
        inKeyOrder(await openInlineBitcask(storage, { ...options, clock, dataFileBytes: memtableBytes, changesBytes })),
      dispose: () => expect(storage.openFiles).toBe(0),
    }
  }
}

storeSuite('LSM, jobs in place, mapped, sync', onInlineDisk(true, { durability: 'sync' }))
if (beyondCi('store-suite-inline.slow.test.ts: cache of 8 blocks'))
  storeSuite('LSM, jobs in place, not mapped', onInlineDisk(false))
for (const mapped of ciCases([true, false], 1)) {
  const tables = { blockBytes: 300, bloomBitsPerKey: 10, compression: 'lz4' } as const
  storeSuite(
    `LSM, jobs in place, ${mapped ? 'mapped' : 'not mapped'}, cache of 8 blocks`,
    onInlineDisk(mapped, { cacheBytes: 4096, tables }),
  )
}
storeSuite('LSM, jobs in place, encrypted without koffi', () => {
  const disk = new PowerCutStorage({ mapped: false })
  return {
    persistent: true,
    open: ({ clock }) => openInline(encryptedOn(disk, 'node:crypto'), { clock, memtableBytes, changesBytes }),
    dispose: () => expect(disk.openFiles).toBe(0),
  }
})
if (
  beyondCi(
    'store-suite-files.slow.test.ts: Bitcask, mmap',
    'testing/crash.slow.test.ts: a crash after any storage call',
  )
)
  storeSuite('Bitcask, jobs in place, mapped, sync', bitcaskOnInlineDisk(true, { durability: 'sync' }))
storeSuite('Bitcask, jobs in place, not mapped', bitcaskOnInlineDisk(false))

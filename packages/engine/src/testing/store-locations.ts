import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenOptions } from '../interface/store.js'
import { openStore } from '../open.js'
import { inKeyOrder } from './in-key-order.js'
import { memoryDirectory } from './memory-directory.js'
import type { StoreLocation } from './suite/suite-store.js'

// Temporary directories on the real file system, in which `storeSuite` opens its LSM and Bitcask stores.

const memtableBytes = 64 << 10
export const changesBytes = 2 << 20

export function lsmInTemporaryDirectory(options: OpenOptions): () => StoreLocation {
  return () => {
    const directory = mkdtempSync(join(memoryDirectory(), 'caskade-store-'))
    return {
      persistent: true,
      open: ({ clock }) => openStore(directory, { ...options, memtableBytes, changesBytes, clock }),
      dispose: () => rmSync(directory, { recursive: true }),
    }
  }
}

export function bitcaskInTemporaryDirectory(options: OpenOptions): () => StoreLocation {
  return () => {
    const directory = mkdtempSync(join(memoryDirectory(), 'caskade-store-'))
    return {
      persistent: true,
      open: async ({ clock }) =>
        inKeyOrder(
          await openStore(directory, {
            ...options,
            store: 'bitcask',
            dataFileBytes: memtableBytes,
            changesBytes,
            clock,
          }),
        ),
      dispose: () => rmSync(directory, { recursive: true }),
    }
  }
}

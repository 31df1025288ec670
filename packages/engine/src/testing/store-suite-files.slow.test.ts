import { testKey } from './encrypted-disk.js'
import { ciCases } from './rounds.js'
import { bitcaskInTemporaryDirectory, lsmInTemporaryDirectory } from './store-locations.js'
import { storeSuite } from './store-suite.js'

// CI skips `mmap: off` here, and tests unmapped files only on the simulated disk.
for (const mmap of ciCases(['auto', 'off'] as const, 0)) {
  storeSuite(`LSM, mmap ${mmap}`, lsmInTemporaryDirectory({ mmap }))
  storeSuite(`Bitcask, mmap ${mmap}`, bitcaskInTemporaryDirectory({ mmap }))
}
storeSuite('LSM, encrypted', lsmInTemporaryDirectory({ encryption: { keys: [testKey] } }))

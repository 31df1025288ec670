import { testKey } from './encrypted-disk.js'
import { bitcaskInTemporaryDirectory, lsmInTemporaryDirectory } from './store-places.js'
import { storeSuite } from './store-suite.js'

for (const mmap of ['auto', 'off'] as const) {
  storeSuite(`LSM, mmap ${mmap}`, lsmInTemporaryDirectory({ mmap }))
  storeSuite(`Bitcask, mmap ${mmap}`, bitcaskInTemporaryDirectory({ mmap }))
}
storeSuite('LSM, encrypted', lsmInTemporaryDirectory({ encryption: { keys: [testKey] } }))

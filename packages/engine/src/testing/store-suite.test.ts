import { MemoryStore } from '../memory-store.js'
import { changesBytes } from './store-locations.js'
import { storeSuite } from './store-suite.js'

// The .slow files beside this one run the suite on both kinds of store, with real files and on a simulated disk.
storeSuite('the model in memory', () => ({
  persistent: false,
  open: async (options) => new MemoryStore({ ...options, changesBytes }),
  dispose: () => {},
}))

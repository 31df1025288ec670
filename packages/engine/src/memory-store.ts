import { ManifestCatalog } from './database/manifest-catalog.js'
import { MemoryBackend } from './memory/memory-backend.js'
import type { OpenOptions } from './store.js'

/** A store in memory only. The tests compare the other backends with it, and programs can use it in their own tests. */
export class MemoryStore extends MemoryBackend {
  constructor(options: Pick<OpenOptions, 'clock' | 'changesBytes' | 'runtime'> = {}) {
    super(options, (host) => new ManifestCatalog(host, options.runtime))
  }
}

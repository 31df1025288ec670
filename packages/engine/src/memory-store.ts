import { ManifestCatalog } from './database/manifest-catalog.js'
import type { OpenOptions } from './interface/store.js'
import { MemoryBackend } from './memory/memory-backend.js'

/**
 * An ordered `Store` that keeps its records in memory only, for use in tests. It does not support `checkpoint`, and its
 * `changesBytes` defaults to 1 MiB. The engine's own tests use it as the reference for the other backends.
 */
export class MemoryStore extends MemoryBackend {
  constructor(options: Pick<OpenOptions, 'clock' | 'changesBytes' | 'runtime'> = {}) {
    super(options, (host) => new ManifestCatalog(host, options.runtime))
  }
}

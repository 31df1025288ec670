import type { Catalog } from '../interface/catalog.js'
import { newCatalog } from '../interface/new-ids.js'
import type { Store } from '../interface/store.js'
import type { LiveFiles } from '../manifest/live-files.js'

/**
 * Implements `Store.bareCatalog`, which reads and edits the catalog (the database metadata) that the manifest stores.
 * `admit` is called before each edit, and must throw if the store does not accept changes. `fail` is called if the
 * manifest's fsync fails.
 */
export const bareCatalogOf = (
  live: LiveFiles,
  admit: () => void,
  fail: (error: unknown) => void,
): Store['bareCatalog'] => ({
  get value(): Catalog | undefined {
    return live.manifest.state.catalog?.value
  },
  async change(edit) {
    admit()
    const value = edit(live.manifest.state.catalog?.value ?? newCatalog())
    live.raiseFormat()
    live.manifest.append({ catalog: { value, reserved: 0, isBare: true } })
    await live.sync().catch((error: unknown) => {
      fail(error)
      throw error
    })
  },
})

import { randomFillSync } from 'node:crypto'
import { defaultPageBytes } from '@caskade/engine'
import { PageCache } from '@caskade/engine/internal'
import { admitCollections } from '../../routing/collection-gate.js'
import type { Router } from '../../routing/router.js'
import { OpenCollections } from './open-collections.js'
import { WriteGroup } from './write-group.js'

/** What commands over collections need of their node. */
export interface CollectionRules {
  readonly pageBytes: number
  readonly random: () => number
  readonly cache: PageCache
  readonly open: OpenCollections
  readonly group: WriteGroup
  newId(): Buffer
  /** A collection is about to be created. It throws if none may be written. */
  admit(): void
  /** A command has left pages behind that no head reaches any more. */
  noteGarbage(): void
}

export function collectionRules(random: () => number, router: Router, cacheBytes = 64 << 20): CollectionRules {
  const cache = new PageCache(cacheBytes)
  const open = new OpenCollections(cache)
  return {
    pageBytes: Number(process.env.CASKADE_TEST_PAGE_BYTES ?? defaultPageBytes),
    random,
    cache,
    open,
    group: new WriteGroup(open),
    newId: () => randomFillSync(Buffer.allocUnsafe(8)),
    admit: () => admitCollections(router),
    noteGarbage: () => router.garbage.wake(),
  }
}

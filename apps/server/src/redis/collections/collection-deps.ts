import { randomFillSync } from 'node:crypto'
import { defaultPageBytes } from '@caskade/engine'
import { PageCache } from '@caskade/engine/internal'
import { admitCollections } from '../../routing/collection-gate.js'
import type { Router } from '../../routing/router.js'
import { CollectionPool } from './collection-pool.js'
import { LeaderBudget } from './leader-budget.js'
import { WriteGroup } from './write-group.js'

/** What commands over collections need of their node. */
export interface CollectionDeps {
  readonly pageBytes: number
  readonly random: () => number
  readonly cache: PageCache
  readonly pool: CollectionPool
  readonly group: WriteGroup
  /** Absent in the thread for large commands. */
  readonly budget: LeaderBudget | undefined
  newId(): Buffer
  /** A collection is about to be created. It throws if none may be written. */
  admit(): void
  /** A command has left pages behind that no head reaches any more. */
  reportGarbage(): void
}

export const collectionDeps = (random: () => number, router: Router, cacheBytes = 64 << 20): CollectionDeps => ({
  ...localCollectionDeps(random, cacheBytes),
  budget: new LeaderBudget(router),
  admit: () => admitCollections(router),
  reportGarbage: () => router.garbage.wake(),
})

/** The rules that need no node. */
export function localCollectionDeps(
  random: () => number,
  cacheBytes: number,
): Omit<CollectionDeps, 'budget' | 'admit' | 'reportGarbage'> {
  const cache = new PageCache(cacheBytes)
  const pool = new CollectionPool(cache)
  return {
    pageBytes: Number(process.env.CASKADE_TEST_PAGE_BYTES ?? defaultPageBytes),
    random,
    cache,
    pool,
    group: new WriteGroup(pool),
    newId: () => randomFillSync(Buffer.allocUnsafe(8)),
  }
}

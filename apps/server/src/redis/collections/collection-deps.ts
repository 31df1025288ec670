import { randomFillSync } from 'node:crypto'
import { defaultPageBytes } from '@caskade/engine'
import { PageCache } from '@caskade/engine/internal'
import { admitCollections, admitRedo } from '../../routing/database/collection-gate.js'
import type { Router } from '../../routing/router.js'
import { CollectionPool } from './collection-pool.js'
import { LeaderBudget } from './leader-budget.js'
import { WriteGroup } from './write-group.js'

/** The dependencies that a node provides to collection commands (hashes, lists, sets, sorted sets and streams). */
export interface CollectionDeps {
  readonly pageBytes: number
  readonly random: () => number
  readonly cache: PageCache
  readonly pool: CollectionPool
  readonly group: WriteGroup
  /**
   * Limits how long a request may block its leader's event loop. Undefined in the worker thread that runs offloaded
   * commands.
   */
  readonly budget: LeaderBudget | undefined
  newId(): Buffer
  /** Call before creating a collection. Throws if the cluster protocol does not allow collections yet. */
  admit(): void
  /** See `CollectionPlace.admitRedo`. */
  admitRedo(): boolean
  /**
   * Wakes the background task that deletes orphaned B-tree pages. Call after a command has left pages that no
   * collection references.
   */
  reportGarbage(): void
}

export const collectionDeps = (random: () => number, router: Router, cacheBytes = 64 << 20): CollectionDeps => ({
  ...localCollectionDeps(random, cacheBytes),
  budget: new LeaderBudget(router),
  admit: () => admitCollections(router),
  admitRedo: () => admitRedo(router),
  reportGarbage: () => router.garbage.wake(),
})

/**
 * Creates the collection dependencies that need no router, so that the worker thread that runs offloaded commands can
 * use them too.
 */
export function localCollectionDeps(
  random: () => number,
  cacheBytes: number,
): Omit<CollectionDeps, 'budget' | 'admit' | 'admitRedo' | 'reportGarbage'> {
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

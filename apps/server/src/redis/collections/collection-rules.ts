import { randomFillSync } from 'node:crypto'
import { defaultPageBytes } from '@caskade/engine'
import { PageCache } from '@caskade/engine/internal'
import { admitCollections } from '../../routing/collection-gate.js'
import type { Router } from '../../routing/router.js'
import { LeaderWork } from './leader-work.js'
import { OpenCollections } from './open-collections.js'
import { WriteGroup } from './write-group.js'

/** What commands over collections need of their node. */
export interface CollectionRules {
  readonly pageBytes: number
  readonly random: () => number
  readonly cache: PageCache
  readonly open: OpenCollections
  readonly group: WriteGroup
  /** Absent in the thread for large commands. */
  readonly work: LeaderWork | undefined
  newId(): Buffer
  /** A collection is about to be created. It throws if none may be written. */
  admit(): void
  /** A command has left pages behind that no head reaches any more. */
  noteGarbage(): void
}

export const collectionRules = (random: () => number, router: Router, cacheBytes = 64 << 20): CollectionRules => ({
  ...collectionsWith(random, cacheBytes),
  work: new LeaderWork(router),
  admit: () => admitCollections(router),
  noteGarbage: () => router.garbage.wake(),
})

/** The rules that need no node. */
export function collectionsWith(
  random: () => number,
  cacheBytes: number,
): Omit<CollectionRules, 'work' | 'admit' | 'noteGarbage'> {
  const cache = new PageCache(cacheBytes)
  const open = new OpenCollections(cache)
  return {
    pageBytes: Number(process.env.CASKADE_TEST_PAGE_BYTES ?? defaultPageBytes),
    random,
    cache,
    open,
    group: new WriteGroup(open),
    newId: () => randomFillSync(Buffer.allocUnsafe(8)),
  }
}

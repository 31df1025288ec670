import { randomBytes } from 'node:crypto'
import { defaultPageBytes } from '@caskade/engine'
import { admitCollections } from '../../routing/collection-gate.js'
import type { Router } from '../../routing/router.js'

/** What commands over collections need of their node. */
export interface CollectionRules {
  readonly pageBytes: number
  readonly random: () => number
  newId(): Buffer
  /** A collection is about to be created. It throws if none may be written. */
  admit(): void
  /** A command has left pages behind that no head reaches any more. */
  noteGarbage(): void
}

export const collectionRules = (random: () => number, router: Router): CollectionRules => ({
  pageBytes: Number(process.env.CASKADE_TEST_PAGE_BYTES ?? defaultPageBytes),
  random,
  newId: () => randomBytes(8),
  admit: () => admitCollections(router),
  noteGarbage: () => router.garbage.wake(),
})

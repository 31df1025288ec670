import {
  type BorrowedRecord,
  type Collection,
  hiddenSpace,
  inSpace,
  pageKey,
  pageNumberOf,
  storedCollection,
} from '@caskade/engine'
import type { CommandView } from '../journal/command-view.js'

/* Which pages of a collection a partition lends: docs/cluster/transactions.md, rule 13. */

/** With a head come all its pages, if they are no more than these. */
export const firstPagesMax = 64
/** A page comes with those whose numbers differ by at most this. In lists and streams, these are its neighbours. */
const nearPages = 16

/** `undefined`: there are more. */
function allPages(collection: Collection, pagesMax: number): number[] | undefined {
  const pages: number[] = []
  for (const page of collection.pageNumbers()) if (pages.push(page) > pagesMax) return undefined
  return pages
}

/** The keys of the pages that go with this record, if it is a head: all, or those at the ends of its trees. */
export function pagesWith(view: CommandView, key: Uint8Array, record: BorrowedRecord): Uint8Array[] {
  const collection = storedCollection(view, key, record)
  const prefix = collection?.pagesPrefix
  if (collection === undefined || prefix === undefined) return []
  const pages = allPages(collection, firstPagesMax) ?? collection.trees.flatMap((tree) => tree.endPages())
  return pages.map((page) => pageKey(prefix, page))
}

/** The keys of the pages that go with one that is wanted: all of its collection, or those near it. Not all of them need exist. */
export function pagesNear(view: CommandView, wanted: Uint8Array, pagesMax: number): Uint8Array[] {
  const key = view.getEntry(inSpace(wanted, hiddenSpace.owner))?.value
  const head = key && view.borrow(key, 0, key.length)
  const collection = head && storedCollection(view, key, head)
  const first = Math.max(1, pageNumberOf(wanted) - nearPages)
  const pages =
    (collection && allPages(collection, pagesMax)) ?? Array.from({ length: 2 * nearPages }, (_, i) => first + i)
  return pages.map((page) => pageKey(inSpace(wanted, hiddenSpace.page), page))
}

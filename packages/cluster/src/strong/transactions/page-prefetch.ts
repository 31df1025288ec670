import {
  type BorrowedRecord,
  type Collection,
  hiddenSpace,
  inSpace,
  pageKey,
  pageNumberOf,
  redoKey,
  storedCollection,
} from '@caskade/engine'
import type { CommandView } from '../journal/command-view.js'

/*
 * Chooses which B-tree pages of a collection a partition sends along with a record that a transaction has requested
 * (transactions.md, rule 13). Their redo records go with them.
 */

/** A collection's root record is sent together with all its B-tree pages if there are at most this many. */
export const firstPagesMax = 64
/**
 * A requested B-tree page is sent with the pages whose numbers differ by at most this distance. In lists and streams,
 * those are its neighbours.
 */
const nearPages = 16

/** Returns all page numbers of a collection, or `undefined` if there are more than `pagesMax`. */
function allPages(collection: Collection, pagesMax: number): number[] | undefined {
  const pages: number[] = []
  for (const page of collection.pageNumbers()) if (pages.push(page) > pagesMax) return undefined
  return pages
}

const keysOf = (prefix: Uint8Array, pages: readonly number[], hasRedo: boolean): Uint8Array[] =>
  pages.flatMap((page) => (hasRedo ? [pageKey(prefix, page), redoKey(prefix, page)] : [pageKey(prefix, page)]))

/**
 * Returns the keys of the B-tree pages to send with a record, if it is a collection's root record: all pages, or those
 * at both ends of its trees.
 */
export function pagesWith(view: CommandView, key: Uint8Array, record: BorrowedRecord): Uint8Array[] {
  const collection = storedCollection(view, key, record)
  const prefix = collection?.pagesPrefix
  if (collection === undefined || prefix === undefined) return []
  const pages = allPages(collection, firstPagesMax) ?? collection.trees.flatMap((tree) => tree.endPages())
  return keysOf(prefix, pages, collection.hasRedo)
}

/**
 * Returns the keys of the B-tree pages to send along with the requested page: all pages of the collection if it has at
 * most `pagesMax`, or else those with nearby page numbers. Some of the keys may not exist.
 */
export function pagesNear(view: CommandView, wanted: Uint8Array, pagesMax: number): Uint8Array[] {
  const key = view.getEntry(inSpace(wanted, hiddenSpace.owner))?.value
  const head = key && view.borrow(key, 0, key.length)
  const collection = head && storedCollection(view, key, head)
  const first = Math.max(1, pageNumberOf(wanted) - nearPages)
  const pages =
    (collection && allPages(collection, pagesMax)) ?? Array.from({ length: 2 * nearPages }, (_, i) => first + i)
  return keysOf(inSpace(wanted, hiddenSpace.page), pages, collection?.hasRedo === true)
}

import { derivedKeys, hiddenPrefix, hiddenSpace, hiddenSpaceOf, isDerivedKey } from './hidden-key-format.js'
import { valueTag } from './value-tag.js'

/**
 * - `listed`: clients see it in listings and keyspace events.
 * - `counted`: it is one of the "keys" or "records" in a figure.
 * - `copied`: a copy that is made record by record carries it.
 * - `derived`: a database makes it from its other records, so such a copy makes it again.
 * - `inHistory`: its changes are in the history.
 */
export type RecordPurpose = 'listed' | 'counted' | 'copied' | 'derived' | 'inHistory'

/** `head`: of a collection. `page`: also an owner record. `derived`: history and indexes. `note`: a lock, an outcome or a token. */
export type RecordKind = 'value' | 'head' | 'page' | 'derived' | 'note'

interface KindRules extends Readonly<Record<RecordPurpose, boolean>> {
  /** The kind has the tags from this one up to that of the next kind. */
  readonly tag: number
}

// biome-ignore format: a table
export const recordKinds: Readonly<Record<RecordKind, KindRules>> = {
  value:   { tag: valueTag.raw,     listed: true,  counted: true,  copied: true,  derived: false, inHistory: true },
  head:    { tag: valueTag.hash,    listed: true,  counted: true,  copied: true,  derived: false, inHistory: true },
  page:    { tag: valueTag.page,    listed: false, counted: false, copied: true,  derived: false, inHistory: true },
  derived: { tag: valueTag.derived, listed: false, counted: false, copied: false, derived: true,  inHistory: false },
  note:    { tag: valueTag.hidden,  listed: false, counted: false, copied: false, derived: false, inHistory: false },
}

const kinds = Object.keys(recordKinds) as RecordKind[]
const kindsByTag = Array.from({ length: 16 }, (_, tag) => kinds.findLast((kind) => recordKinds[kind].tag <= tag)!)

/** For the code that writes a kind, or that looks for its own records. Others ask for a purpose. */
export const kindOf = (tag: number): RecordKind => kindsByTag[tag] ?? 'value'

function tagPredicate(purpose: RecordPurpose): (tag: number) => boolean {
  const tags = kindsByTag.reduce((bits, kind, tag) => bits | (Number(recordKinds[kind][purpose]) << tag), 0)
  return (tag) => ((tags >> tag) & 1) === 1
}

/** Such as `tagIs.listed(tag)`. */
export const tagIs: Readonly<Record<RecordPurpose, (tag: number) => boolean>> = {
  listed: tagPredicate('listed'),
  counted: tagPredicate('counted'),
  copied: tagPredicate('copied'),
  derived: tagPredicate('derived'),
  inHistory: tagPredicate('inHistory'),
}

/** As `tagIs`, for a directory of any program. One that uses the engine itself may give its values the tags 13 and 14. */
export function recordIs(
  purpose: RecordPurpose,
  { key, tag }: { readonly key: Uint8Array; readonly tag: number },
): boolean {
  const kind = kindOf(tag)
  // By the key, so that it also works for a deletion, which has no tag.
  if (isPageKey(key)) return recordKinds.page[purpose]
  const isUserRecord = kind === 'page' || (kind === 'derived' && !isDerivedKey(key))
  return recordKinds[isUserRecord ? 'value' : kind][purpose]
}

/** Whether a record with this tag is a head, a page or an owner record. */
export const isOfCollection = (tag: number): boolean => tag >= valueTag.hash && tag <= valueTag.page

export interface KeySpan {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

/** The pages and the owner records. */
export const pageKeys: KeySpan = { gte: hiddenPrefix(hiddenSpace.page), lt: hiddenPrefix(hiddenSpace.owner + 1) }

/** Whether it is in `pageKeys`. */
export const isPageKey = (key: Uint8Array): boolean => hiddenSpaceOf(key, 0, key.length) >> 1 === hiddenSpace.page >> 1

/** Keys among which no record serves the purpose, so that a listing can jump over them. */
export function keysExcludedFrom(purpose: RecordPurpose): KeySpan {
  const { page, derived } = recordKinds
  return { gte: (page[purpose] ? derivedKeys : pageKeys).gte, lt: derived[purpose] ? derivedKeys.gte : derivedKeys.lt }
}

import { valueTag } from '../interface/value-tag.js'
import { derivedKeys, hiddenPrefix, hiddenSpace, hiddenSpaceOf, isDerivedKey } from './hidden-key-format.js'

/**
 * A property that each kind of record either has or does not have:
 * - `listed`: clients see the record in key scans and keyspace events.
 * - `counted`: statistics count the record as a key.
 * - `copied`: a logical (record-by-record) copy of the database includes the record.
 * - `derived`: the database generates the record from other records, so a logical copy regenerates it.
 * - `inHistory`: changes to the record appear in the history.
 */
export type RecordPurpose = 'listed' | 'counted' | 'copied' | 'derived' | 'inHistory'

/**
 * The kinds of stored record:
 * - `value`: an ordinary user value.
 * - `head`: the root record of a collection, stored under the user's key.
 * - `page`: a collection's B-tree page, or the record that maps its id back to its key.
 * - `derived`: a history record or an index entry.
 * - `note`: a transaction lock, a transaction outcome or an idempotency token.
 */
export type RecordKind = 'value' | 'head' | 'page' | 'derived' | 'note'

interface KindRules extends Readonly<Record<RecordPurpose, boolean>> {
  /**
   * The lowest record tag of this kind. The kind covers all tags from this one up to, but excluding, the next kind's.
   */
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

/**
 * Returns the kind of record that has this tag. Use it only in the code that implements that kind. Other code should
 * test for the property that it needs, with `tagIs`.
 */
export const kindOf = (tag: number): RecordKind => kindsByTag[tag] ?? 'value'

function tagPredicate(purpose: RecordPurpose): (tag: number) => boolean {
  const tags = kindsByTag.reduce((bits, kind, tag) => bits | (Number(recordKinds[kind][purpose]) << tag), 0)
  return (tag) => ((tags >> tag) & 1) === 1
}

/** Tests whether records with a given tag have a `RecordPurpose` property, as in `tagIs.listed(tag)`. */
export const tagIs: Readonly<Record<RecordPurpose, (tag: number) => boolean>> = {
  listed: tagPredicate('listed'),
  counted: tagPredicate('counted'),
  copied: tagPredicate('copied'),
  derived: tagPredicate('derived'),
  inHistory: tagPredicate('inHistory'),
}

/**
 * Whether a record has the property `purpose`, such as being visible to clients. Unlike `tagIs`, it also checks the
 * key, because an application that uses the engine directly may give its own values the internal tags 13 and 14.
 */
export function recordIs(
  purpose: RecordPurpose,
  { key, tag }: { readonly key: Uint8Array; readonly tag: number },
): boolean {
  const kind = kindOf(tag)
  // Recognise a collection's B-tree pages by key, so that the check also works for a deletion, which has no tag.
  if (isPageKey(key)) return recordKinds.page[purpose]
  const isUserRecord = kind === 'page' || (kind === 'derived' && !isDerivedKey(key))
  return recordKinds[isUserRecord ? 'value' : kind][purpose]
}

/**
 * Whether a record with this tag belongs to a collection: its root record, a B-tree page, or the record that maps its
 * id back to its key.
 */
export const isOfCollection = (tag: number): boolean => tag >= valueTag.hash && tag <= valueTag.page

export interface KeySpan {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

/**
 * The key range that holds the internal records of collections: B-tree pages, and the records that map collection ids
 * back to keys.
 */
export const pageKeys: KeySpan = { gte: hiddenPrefix(hiddenSpace.page), lt: hiddenPrefix(hiddenSpace.owner + 1) }

/** Whether the key lies in `pageKeys`, the range of collections' internal records, such as B-tree pages. */
export const isPageKey = (key: Uint8Array): boolean => hiddenSpaceOf(key, 0, key.length) >> 1 === hiddenSpace.page >> 1

/**
 * Returns a key range in which no record has the property `purpose`, so that a scan for such records can skip the
 * range.
 */
export function keysExcludedFrom(purpose: RecordPurpose): KeySpan {
  const { page, derived } = recordKinds
  return { gte: (page[purpose] ? derivedKeys : pageKeys).gte, lt: derived[purpose] ? derivedKeys.gte : derivedKeys.lt }
}

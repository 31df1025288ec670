import { derivedKeys, hiddenPrefix, hiddenSpace, hiddenSpaceOf, isDerivedKey } from './hidden-key-format.js'
import { valueTag } from './value-tag.js'

/**
 * A property that each kind of record either has or does not have:
 * - `listed`: clients see the record in listings and keyspace events.
 * - `counted`: statistics count the record as a key.
 * - `copied`: a logical (record-by-record) copy of the database includes the record.
 * - `derived`: the database generates the record from other records, so a logical copy regenerates it.
 * - `inHistory`: changes to the record appear in the history.
 */
export type RecordPurpose = 'listed' | 'counted' | 'copied' | 'derived' | 'inHistory'

/**
 * The kinds of stored record:
 * - `value`: an ordinary user value.
 * - `head`: the root record of a collection.
 * - `page`: a collection's page or owner record.
 * - `derived`: a history record or an index entry.
 * - `note`: a transaction lock, a transaction outcome or an idempotency token.
 */
export type RecordKind = 'value' | 'head' | 'page' | 'derived' | 'note'

interface KindRules extends Readonly<Record<RecordPurpose, boolean>> {
  /** The kind's lowest tag. The kind covers all tags below that of the next kind. */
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
 * Returns the kind of record that has this tag. It is meant for code that owns a kind. Other code should test for a
 * purpose with `tagIs`.
 */
export const kindOf = (tag: number): RecordKind => kindsByTag[tag] ?? 'value'

function tagPredicate(purpose: RecordPurpose): (tag: number) => boolean {
  const tags = kindsByTag.reduce((bits, kind, tag) => bits | (Number(recordKinds[kind][purpose]) << tag), 0)
  return (tag) => ((tags >> tag) & 1) === 1
}

/** One predicate on tags for each purpose, as in `tagIs.listed(tag)`. */
export const tagIs: Readonly<Record<RecordPurpose, (tag: number) => boolean>> = {
  listed: tagPredicate('listed'),
  counted: tagPredicate('counted'),
  copied: tagPredicate('copied'),
  derived: tagPredicate('derived'),
  inHistory: tagPredicate('inHistory'),
}

/**
 * Whether a record serves the purpose. Unlike `tagIs`, it also checks the key, because an application that uses the
 * engine directly may give its own values the tags 13 and 14.
 */
export function recordIs(
  purpose: RecordPurpose,
  { key, tag }: { readonly key: Uint8Array; readonly tag: number },
): boolean {
  const kind = kindOf(tag)
  // Recognise pages by key, so that the check also works for a deletion, which has no tag.
  if (isPageKey(key)) return recordKinds.page[purpose]
  const isUserRecord = kind === 'page' || (kind === 'derived' && !isDerivedKey(key))
  return recordKinds[isUserRecord ? 'value' : kind][purpose]
}

/** Whether a record with this tag belongs to a collection: a head, a page or an owner record. */
export const isOfCollection = (tag: number): boolean => tag >= valueTag.hash && tag <= valueTag.page

export interface KeySpan {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

/** The key range that holds the pages and owner records of collections. */
export const pageKeys: KeySpan = { gte: hiddenPrefix(hiddenSpace.page), lt: hiddenPrefix(hiddenSpace.owner + 1) }

/** Whether the key lies in `pageKeys`, the range of collection pages and owner records. */
export const isPageKey = (key: Uint8Array): boolean => hiddenSpaceOf(key, 0, key.length) >> 1 === hiddenSpace.page >> 1

/** Returns a key range in which no record serves the purpose, so that a listing can skip the range. */
export function keysExcludedFrom(purpose: RecordPurpose): KeySpan {
  const { page, derived } = recordKinds
  return { gte: (page[purpose] ? derivedKeys : pageKeys).gte, lt: derived[purpose] ? derivedKeys.gte : derivedKeys.lt }
}

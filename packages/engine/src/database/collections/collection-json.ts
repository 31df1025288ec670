import { isUtf8 } from 'node:buffer'
import type { BorrowedRecord } from '../../interface/store.js'
import { type Collection, type CollectionRecords, collectionTypeOf } from './collection.js'
import { decodeHead } from './collection-format.js'
import { scoreJson } from './member-preview.js'
import { Fields, Members } from './members.js'
import { mayListMembers, membersBytesMax } from './members-limit.js'
import { SortedMembers } from './sorted-members.js'
import { storedCollection } from './stored-collections.js'
import { Stream, streamIdMax, streamIdText } from './stream.js'

/*
 * JSON summaries that ordinary reads return for a collection's key, in place of the binary root (head) record stored
 * there. See docs/internals/engine/collections.md#what-other-readers-see.
 */

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value))
const text = (bytes: Buffer) => (isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') })

/**
 * Replaces the binary value stored under a collection's key with the JSON `{ type, size }`, for range scan results.
 * `size` is omitted if the record's value is empty. Other records are returned unchanged.
 */
export function withoutHead<T extends { readonly tag: number; readonly value: Uint8Array }>(record: T): T {
  const type = collectionTypeOf(record.tag)
  if (type === undefined) return record
  const size = record.value.length === 0 ? undefined : decodeHead(record.value).trees[0]!.count
  return { ...record, value: json({ type, size }) }
}

/**
 * Replaces the binary value stored under a collection's key with the JSON `{ type, size, members }`, for a read of one
 * key. `members` is omitted above 1 MiB of JSON. Other records are returned unchanged. `key` is the collection's key as
 * stored in `records`.
 */
export function withMembers(
  records: Pick<CollectionRecords, 'borrow'>,
  key: Uint8Array,
  record: BorrowedRecord,
): BorrowedRecord {
  if (collectionTypeOf(record.tag) === undefined) return record
  // Copy the metadata first, because reading a page may overwrite the borrowed `record`.
  const { sequence, expiresAt, tag, stamp } = record
  const collection = storedCollection(records, key, record)!
  const bytes = json({ type: collection.type, size: collection.size, members: membersIfSmall(collection) })
  return { bytes, valueStart: 0, valueEnd: bytes.length, sequence, expiresAt, tag, stamp }
}

function membersIfSmall(collection: Collection): unknown[] | undefined {
  if (!mayListMembers(collection)) return undefined
  const members: unknown[] = []
  let bytes = 0
  for (const member of membersOf(collection)) {
    bytes += JSON.stringify(member).length + 1
    if (bytes > membersBytesMax) return undefined
    members.push(member)
  }
  return members
}

function* membersOf(collection: Collection): Generator<unknown, undefined> {
  const { type, size, trees } = collection
  if (type === 'list') for (const { value } of trees[0]!.fromRank(0)) yield text(value)
  else if (type === 'set') for (const { key } of new Members(trees[0]!).entries()) yield text(key)
  else if (type === 'hash')
    for (const { key, value } of new Fields(collection).entries()) yield [text(key), text(value)]
  else if (type === 'zset')
    for (const { member, score } of new SortedMembers(collection).range(0, size)) yield [text(member), scoreJson(score)]
  else
    for (const { id, fields } of new Stream(collection).range(0n, streamIdMax, size).entries)
      yield [streamIdText(id), fields.map(text)]
}

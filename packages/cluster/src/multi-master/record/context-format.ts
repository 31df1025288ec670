import { Buffer } from 'node:buffer'
import { crc32 } from 'node:zlib'
import { compareStamps } from '../causality/hybrid-clock.js'
import {
  copyEntries,
  findVectorProblem,
  readU32,
  readU48,
  readVector,
  vectorEntryBytes,
  writeU32,
  writeU48,
  writeVector,
} from '../causality/vector-bytes.js'
import { descends, joinVectors, type VersionVector } from '../causality/version-vector.js'
import { latestSiblingAt } from './read-record.js'
import { RecordError } from './record-error.js'
import { decodeRecord, flagsAt, historyAt, historyCountAt, siblingsAt, stampMsAt } from './record-format.js'

/**
 * A causal context: the writes to a key that a client has seen. Format:
 * docs/internals/cluster/multi-master-formats.md#context-format.
 */
export interface Context {
  /**
   * CRC-32 of the stored key. It prevents using the context with another key, where its version vector would cover
   * writes that the client has never seen.
   */
  keyHash: number
  history: VersionVector
  /**
   * The latest timestamp that the client has seen. A write with this context gets a later one, even if the node's clock
   * is behind.
   */
  stampMs: number
  stampLogical: number
}

export const contextMagic = 0xc2
export const sessionMagic = 0xc5
/** Maximum number of causal contexts that a session keeps for one key. Beyond that, the two oldest are merged. */
const sessionContextsMax = 8

const stampAt = 1
const keyHashAt = 9
const entriesAt = 13
const vectorAt = 15

export function encodeContext(context: Context): Uint8Array {
  const entries = context.history.length / 2
  const bytes = new Uint8Array(vectorAt + entries * vectorEntryBytes)
  bytes[0] = contextMagic
  writeU48(bytes, stampAt, context.stampMs)
  bytes[stampAt + 6] = context.stampLogical >>> 8
  bytes[stampAt + 7] = context.stampLogical
  writeU32(bytes, keyHashAt, context.keyHash)
  bytes[entriesAt] = entries >>> 8
  bytes[entriesAt + 1] = entries
  writeVector(bytes, vectorAt, context.history)
  return bytes
}

/**
 * Returns the causal context for a client that has read the record. The version vector is copied as bytes, because both
 * formats encode it identically.
 */
export function contextOf(key: Uint8Array, record: Uint8Array): Uint8Array {
  const latestSibling = latestSiblingAt(record)
  const vectorEnd = siblingsAt(record)
  const bytes = Buffer.allocUnsafe(vectorAt + vectorEnd - historyAt)
  bytes[0] = contextMagic
  copyEntries(record, latestSibling + stampMsAt, latestSibling + flagsAt, bytes, stampAt)
  writeU32(bytes, keyHashAt, crc32(key))
  copyEntries(record, historyCountAt, historyCountAt + 2, bytes, entriesAt)
  copyEntries(record, historyAt, vectorEnd, bytes, vectorAt)
  return bytes
}

/**
 * Whether the causal context's version vector equals the record's, which is the usual case. Compares bytes without
 * decoding.
 */
export function hasSeenRecord(context: Uint8Array, record: Uint8Array): boolean {
  const vectorEnd = siblingsAt(record)
  if (context[0] !== contextMagic || context.length !== vectorAt + vectorEnd - historyAt) return false
  if (context[entriesAt] !== record[historyCountAt] || context[entriesAt + 1] !== record[historyCountAt + 1])
    return false
  for (let i = historyAt, j = vectorAt; i < vectorEnd; i++, j++) if (record[i] !== context[j]) return false
  return true
}

/** Decodes a single context. Throws CASKADE_BAD_CONTEXT for malformed bytes. */
export function decodeContext(bytes: Uint8Array): Context {
  const entries = ((bytes[entriesAt] ?? 0) << 8) | (bytes[entriesAt + 1] ?? 0)
  if (bytes[0] !== contextMagic || bytes.length !== vectorAt + entries * vectorEntryBytes)
    throw badContext(`its ${bytes.length} bytes have an unknown format`)
  const problem = findVectorProblem(bytes, vectorAt, entries)
  if (problem !== undefined) throw badContext(`it has ${problem}`)
  return {
    keyHash: readU32(bytes, keyHashAt),
    history: readVector(bytes, vectorAt, entries),
    stampMs: readU48(bytes, stampAt),
    stampLogical: (bytes[stampAt + 6]! << 8) | bytes[stampAt + 7]!,
  }
}

/** Whether an encoded context, which may be malformed, names this stored key. */
export const isContextOf = (bytes: Uint8Array, key: Uint8Array): boolean => readU32(bytes, keyHashAt) === crc32(key)

/** Throws CASKADE_BAD_CONTEXT if the context belongs to another key. */
export function checkContextKey({ keyHash }: Context, key: Uint8Array): void {
  if (keyHash !== crc32(key)) throw badContext('it belongs to another key')
}

/**
 * Whether a record is recent enough for a session read, that is, whether it has seen the writes in each of the
 * session's causal contexts.
 *
 * Contexts with a timestamp up to `repairedMs` are not checked. Every replica has received their writes, so if the
 * record lacks such a write, that write was deleted or expired, and then purged.
 */
export function coversSession(
  record: Uint8Array | undefined,
  session: readonly Context[],
  repairedMs: number,
): boolean {
  const history = record === undefined ? [] : decodeRecord(record).history
  return session.every((context) => context.stampMs <= repairedMs || descends(history, context.history))
}

/**
 * Joins two causal contexts of a session, whose operations may run on nodes that have not seen each other's writes.
 *
 * Use the result only for reads. A write with it could overwrite values that the client has never seen together.
 *
 * If neither context covers the other, both are kept. For example, a key may be deleted, purged and written again
 * during the session, so that the new record lacks the old version vector. The old context then needs its own
 * timestamp, because reads use that timestamp to tell whether the old writes may have been purged.
 */
export function joinContexts(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a
  const contexts: Context[] = []
  for (const each of [...decodeSession(a), ...decodeSession(b)]) addContext(contexts, each)
  contexts.sort((one, other) => compareStamps(one.stampMs, one.stampLogical, other.stampMs, other.stampLogical))
  while (contexts.length > sessionContextsMax) contexts.splice(0, 2, joinPair(contexts[0]!, contexts[1]!))
  if (contexts.length === 1) return encodeContext(contexts[0]!)
  return Buffer.concat([Uint8Array.of(sessionMagic, contexts.length), ...contexts.map(encodeContext)])
}

/**
 * Adds a causal context to the list. If the version vector of `added` covers that of a listed context, or the reverse,
 * the two are joined into one context with the later timestamp.
 */
function addContext(contexts: Context[], added: Context): void {
  if (contexts.some(({ keyHash }) => keyHash !== added.keyHash)) throw badContext('it belongs to another key')
  const at = contexts.findIndex(({ history }) => descends(history, added.history) || descends(added.history, history))
  if (at < 0) contexts.push(added)
  else addContext(contexts, joinPair(contexts.splice(at, 1)[0]!, added))
}

function joinPair(a: Context, b: Context): Context {
  const isLater = compareStamps(a.stampMs, a.stampLogical, b.stampMs, b.stampLogical) >= 0
  return { ...(isLater ? a : b), history: joinVectors(a.history, b.history) }
}

/** Decodes the result of `joinContexts`, or a single context. Throws CASKADE_BAD_CONTEXT for other bytes. */
export function decodeSession(bytes: Uint8Array): Context[] {
  if (bytes[0] !== sessionMagic) return [decodeContext(bytes)]
  const contexts: Context[] = []
  let at = 2
  for (let left = bytes[1] ?? 0; left > 0; left--) {
    const entries = ((bytes[at + entriesAt] ?? 0) << 8) | (bytes[at + entriesAt + 1] ?? 0)
    const end = at + vectorAt + entries * vectorEntryBytes
    contexts.push(decodeContext(bytes.subarray(at, end)))
    at = end
  }
  if (at !== bytes.length || contexts.length < 2) throw badContext(`its ${bytes.length} bytes have an unknown format`)
  return contexts
}

const badContext = (reason: string) =>
  new RecordError(
    'CASKADE_BAD_CONTEXT',
    `the context is not valid (${reason}): pass the context of an earlier response for this key, unchanged`,
  )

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

/** What a client has seen of a key. Format: docs/cluster/multi-master-formats.md#context-format. */
export interface Context {
  /** CRC-32 of the stored key. For another key the history would cover writes that the client has never seen. */
  keyHash: number
  history: VersionVector
  /**
   * The latest stamp that the client has seen. A write with this context gets a later one, even if the node's clock is
   * behind.
   */
  stampMs: number
  stampLogical: number
}

export const contextMagic = 0xc2
export const sessionMagic = 0xc5
/** Of more contexts, the two oldest are joined. */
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

/** The context for a reader of the record. The history is copied: its bytes are the same in both formats. */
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
 * Whether the context covers exactly the record's history, which is the usual case. Compares bytes, decodes nothing.
 */
export function hasSeenRecord(context: Uint8Array, record: Uint8Array): boolean {
  const vectorEnd = siblingsAt(record)
  if (context[0] !== contextMagic || context.length !== vectorAt + vectorEnd - historyAt) return false
  if (context[entriesAt] !== record[historyCountAt] || context[entriesAt + 1] !== record[historyCountAt + 1])
    return false
  for (let i = historyAt, j = vectorAt; i < vectorEnd; i++, j++) if (record[i] !== context[j]) return false
  return true
}

/** Throws CASKADE_BAD_CONTEXT for malformed bytes. */
export function decodeContext(bytes: Uint8Array): Context {
  const entries = ((bytes[entriesAt] ?? 0) << 8) | (bytes[entriesAt + 1] ?? 0)
  if (bytes[0] !== contextMagic || bytes.length !== vectorAt + entries * vectorEntryBytes)
    throw badContext(`${bytes.length} bytes of another format`)
  const problem = findVectorProblem(bytes, vectorAt, entries)
  if (problem !== undefined) throw badContext(`it has ${problem}`)
  return {
    keyHash: readU32(bytes, keyHashAt),
    history: readVector(bytes, vectorAt, entries),
    stampMs: readU48(bytes, stampAt),
    stampLogical: (bytes[stampAt + 6]! << 8) | bytes[stampAt + 7]!,
  }
}

/** Throws CASKADE_BAD_CONTEXT for the context of another key. */
export function checkContextKey({ keyHash }: Context, key: Uint8Array): void {
  if (keyHash !== crc32(key)) throw badContext('it belongs to another key')
}

/**
 * Whether everything that the session has seen is in the record, or was deleted or expired and then collected. The
 * second is certain if a context is not later than `repairedMs`, because then every owner has had what it has seen.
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
 * Joins two contexts of a session. Its operations may run through nodes that do not know of each other's writes.
 *
 * The result is for reads only. A write with it could replace values that the client has never seen together.
 *
 * Two contexts are kept separately if neither covers the other. This happens when a key was deleted, collected and then
 * written again during the session: its new record does not contain the old history. Only the old context's stamp tells
 * whether a node may have collected what that context had seen.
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

/** Adds a context. If one of two contexts covers the other, they become one, with the later stamp. */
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
  if (at !== bytes.length || contexts.length < 2) throw badContext(`${bytes.length} bytes of another format`)
  return contexts
}

const badContext = (reason: string) =>
  new RecordError(
    'CASKADE_BAD_CONTEXT',
    `the context is not valid (${reason}): pass that of an earlier answer for this key, unchanged`,
  )

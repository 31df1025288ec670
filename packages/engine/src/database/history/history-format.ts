import { Buffer } from 'node:buffer'
import { u32At, viewOf, writeU32 } from '../../bytes/bytes.js'
import { copyBytes, noBytes } from '../../bytes/copy-bytes.js'
import type { HistoryChange, HistoryPage, HistoryPosition, MultiMasterState } from '../../interface/store-history.js'
import {
  hiddenPrefix,
  hiddenPrefixBytes,
  hiddenSpace,
  slotMarkBytes,
  writeSlotMark,
} from '../../keys/hidden-key-format.js'
import { ordersPerCommit } from './cursor-format.js'
import { decodeMultiMasterState, encodeMultiMasterState, multiMasterStateBytes } from './multi-master-format.js'

/*
 * Binary format of history (change log) records. See docs/internals/engine/history.md#history-format.
 *
 *   key:   prefix of internal key space 40 | commit timestamp, 9 digits of 6 bits | hash tag
 *          | 0xff, or the index of the record's last write as u32 BE
 *   value: index of the record's first write u32 | writes
 *   write: flags u8 | key length u16 | value length u32, unless deleted | [expires at u53] | [version u53]
 *          | key | value
 *
 * A large commit spans several records, and only the last has 0xff. A record without writes is a reset, which makes
 * readers reread all data.
 */
const flag = { delete: 1, expires: 2, version: 4, range: 8 } as const

const timeDigits = 9
/** Byte for the timestamp digit 0. Digits range from 0x30 to 0x6f, so none is "{", which would start a hash tag. */
const zero = 0x30
const timeAt = hiddenPrefixBytes
const markAt = timeAt + timeDigits
const suffixAt = markAt + slotMarkBytes
const endsCommit = 0xff
const prefix = hiddenPrefix(hiddenSpace.history)

/** The key range that holds all history records. */
export const historyKeys: { readonly gte: Uint8Array; readonly lt: Uint8Array } = {
  gte: prefix,
  lt: hiddenPrefix(hiddenSpace.history + 1),
}

/** Key length of the last (or only) history record of a commit. */
export const historyKeyBytes: number = suffixAt + 1
export const historyHeaderBytes = 4

/** Allocates a key buffer for `writeHistoryKey`, with the prefix already filled in. */
export function newHistoryKey(): Uint8Array {
  const key = new Uint8Array(suffixAt + 4)
  key.set(prefix)
  return key
}

/**
 * Writes a history record's key, and returns its length. `lastWriteIndex` is the index of the record's last write
 * within the commit, or -1 for the commit's last record.
 */
export function writeHistoryKey(key: Uint8Array, time: number, mark: number, lastWriteIndex: number): number {
  let high = Math.floor(time / 2 ** 30)
  let low = (time - high * 2 ** 30) | 0
  for (let at = markAt - 1; at >= markAt - 5; at--, low >>= 6) key[at] = zero + (low & 63)
  for (let at = markAt - 6; at >= timeAt; at--, high >>= 6) key[at] = zero + (high & 63)
  writeSlotMark(key, markAt, mark)
  if (lastWriteIndex < 0) {
    key[suffixAt] = endsCommit
    return historyKeyBytes
  }
  for (let i = 0; i < 4; i++) key[suffixAt + i] = lastWriteIndex >>> (24 - 8 * i)
  return suffixAt + 4
}

/**
 * Returns the exclusive lower bound for scanning the history from a position: exactly the records with greater keys
 * hold changes after it.
 */
export function historyKeyAfter({ time, order }: HistoryPosition): Uint8Array {
  const key = newHistoryKey()
  const writeIndex = order % ordersPerCommit
  const end = writeHistoryKey(
    key,
    time,
    Math.floor(order / ordersPerCommit),
    writeIndex === ordersPerCommit - 1 ? -1 : writeIndex,
  )
  return key.subarray(0, end)
}

/** Returns the commit's hybrid timestamp from the history record key that begins at `bytes[start]`. */
export function timeOfHistoryKey(bytes: Uint8Array, start: number): number {
  let time = 0
  for (let at = start + timeAt; at < start + markAt; at++) time = time * 64 + (bytes[at]! - zero)
  return time
}

/**
 * Returns the hash tag (`slotMark`), which determines the record's partition, from the history record key that begins
 * at `bytes[start]`.
 */
export const markOfHistoryKey = (bytes: Uint8Array, start: number): number =>
  (bytes[start + markAt + 1]! << 8) | bytes[start + markAt + 2]!

/** Returns the position after all changes of the history record whose key begins at `bytes[start]`. */
export function endOfHistoryKey(bytes: Uint8Array, start: number): HistoryPosition {
  const writeIndex =
    bytes[start + suffixAt] === endsCommit ? ordersPerCommit - 1 : viewOf(bytes).getUint32(start + suffixAt)
  return { time: timeOfHistoryKey(bytes, start), order: markOfHistoryKey(bytes, start) * ordersPerCommit + writeIndex }
}

const u53 = (bytes: Uint8Array, at: number): number => u32At(bytes, at) + u32At(bytes, at + 4) * 2 ** 32

function setU53(bytes: Uint8Array, at: number, value: number): number {
  writeU32(bytes, at, value >>> 0)
  writeU32(bytes, at + 4, Math.floor(value / 2 ** 32))
  return at + 8
}

/** Maximum size of an encoded write, excluding its key and value, in bytes. */
export const writeHeaderBytesMax = 23
/**
 * Pseudo tag that marks a write as a deletion in the history. Similarly, `asRange` marks a range deletion, whose value
 * is the exclusive end key.
 */
export const asDeletion = -1
export const asRange = -2
/** Pseudo tag of the state of a multi-master key. The value is in the format of `encodeMultiMasterState`. */
export const asMultiMaster = -3
/** Pseudo tag of a reset that concerns only the readers of multi-master keys. Its value is empty, or a key scope. */
export const asMultiMasterReset = -4
/** Pseudo tag of a reset that concerns only the streams of strong keys, because keys have moved. Its value is a key scope. */
export const asMoveReset = -5

/** The last three pseudo tags are stored as a range deletion with a tag, which no range deletion has otherwise. */
const flagsOfTag = (tag: number): number =>
  tag >= 0 ? tag << 4 : tag === asDeletion ? flag.delete : flag.range | ((asRange - tag) << 4)

/**
 * Encodes one write into `target` at `start`, and returns the end offset. A `version` of 0 stands for the commit's
 * timestamp.
 */
export function encodeWrite(
  target: Uint8Array,
  start: number,
  keySource: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueSource: Uint8Array,
  valueStart: number,
  valueEnd: number,
  expiresAt: number,
  tag: number,
  version: number,
): number {
  target[start] = flagsOfTag(tag) | (expiresAt === 0 ? 0 : flag.expires) | (version === 0 ? 0 : flag.version)
  target[start + 1] = keyEnd - keyStart
  target[start + 2] = (keyEnd - keyStart) >> 8
  if (tag === asDeletion) return copyBytes(keySource, keyStart, keyEnd, target, start + 3)
  writeU32(target, start + 3, valueEnd - valueStart)
  let at = start + 7
  if (expiresAt !== 0) at = setU53(target, at, expiresAt)
  if (version !== 0) at = setU53(target, at, version)
  return copyBytes(valueSource, valueStart, valueEnd, target, copyBytes(keySource, keyStart, keyEnd, target, at))
}

/** Returns the end offset of the encoded write that begins at `at`. */
export function endOfWrite(bytes: Uint8Array, at: number): number {
  const flags = bytes[at]!
  const keyEnd = at + 3 + (bytes[at + 1]! | (bytes[at + 2]! << 8))
  if (flags & flag.delete) return keyEnd
  return keyEnd + 4 + (flags & flag.expires ? 8 : 0) + (flags & flag.version ? 8 : 0) + u32At(bytes, at + 3)
}

/** Decodes one write. The result's key and value are views of `bytes`, not copies. */
function readWrite(
  bytes: Uint8Array,
  start: number,
  end: number,
  time: number,
  order: number,
  last: boolean,
): HistoryChange {
  const flags = bytes[start]!
  const type = flags & flag.delete ? 'delete' : flags & flag.range ? 'deleteRange' : 'put'
  let at = start + (type === 'delete' ? 3 : 7)
  const expiresAt = flags & flag.expires ? u53(bytes, at) : 0
  if (flags & flag.expires) at += 8
  const version = flags & flag.version ? u53(bytes, at) : time
  if (flags & flag.version) at += 8
  const keyEnd = at + (bytes[start + 1]! | (bytes[start + 2]! << 8))
  const key = bytes.subarray(at, keyEnd)
  if (type === 'deleteRange' && flags >> 4 !== 0) {
    const kind = asRange - (flags >> 4)
    if (kind !== asMultiMaster) {
      const reset = { ...resetAt(time, order), value: bytes.subarray(keyEnd, end) }
      return kind === asMoveReset ? reset : { ...reset, multiMaster: noState }
    }
    const multiMaster = decodeMultiMasterState(bytes, keyEnd, end)
    const [latest] = multiMaster.siblings
    if (latest === undefined)
      return { time, order, type: 'delete', key, value: noBytes, tag: 0, expiresAt, version, last, multiMaster }
    const { value, tag } = latest
    return { time, order, type: 'put', key, value, tag, expiresAt: latest.expiresAt, version, last, multiMaster }
  }
  const value = keyEnd === end ? noBytes : bytes.subarray(keyEnd, end)
  return { time, order, type, key, value, tag: flags >> 4, expiresAt, version, last }
}

const noState: MultiMasterState = { context: noBytes, siblings: [] }

/** Returns the size of a change's key and values. */
export const bytesOfChange = ({
  key,
  value,
  multiMaster,
}: Pick<HistoryChange, 'key' | 'value' | 'multiMaster'>): number =>
  key.length + (multiMaster === undefined ? value.length : multiMasterStateBytes(multiMaster))

export function resetAt(time: number, order: number): HistoryChange {
  return { time, order, type: 'reset', key: noBytes, value: noBytes, tag: 0, expiresAt: 0, version: time, last: true }
}

/**
 * Decodes a history record and appends its changes to `changes`. Their keys and values are views of `bytes`, which must
 * not be modified afterwards.
 */
export function readHistoryRecord(
  keyBytes: Uint8Array,
  keyStart: number,
  bytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
  changes: HistoryChange[],
): void {
  const time = timeOfHistoryKey(keyBytes, keyStart)
  const isLast = keyBytes[keyStart + suffixAt] === endsCommit
  let order = markOfHistoryKey(keyBytes, keyStart) * ordersPerCommit + u32At(bytes, valueStart)
  if (valueEnd === valueStart + historyHeaderBytes) changes.push(resetAt(time, order))
  for (let at = valueStart + historyHeaderBytes; at < valueEnd; order++) {
    const end = endOfWrite(bytes, at)
    changes.push(readWrite(bytes, at, end, time, order, isLast && end === valueEnd))
    at = end
  }
}

/*
 * Wire format of a history page, as sent to clients:
 *
 *   id, 16 bytes | end: time u53, order u53 | latest u53 | is newest u8 | changes
 *   change: time u53 | order u53 | 0, 1 (last) or 2 (reset) u8 | a write, unless it is a reset
 */
const idBytes = 16
const pageHeaderBytes = idBytes + 25
const changeHeaderBytes = 17
const isReset = 2

export function encodeHistoryPage({ id, changes, end, latest, isNewest }: HistoryPage): Uint8Array {
  let size = pageHeaderBytes
  for (const change of changes) size += changeHeaderBytes + writeHeaderBytesMax + bytesOfChange(change)
  const bytes = Buffer.allocUnsafe(size)
  bytes.write(id, 'hex')
  let at = setU53(bytes, setU53(bytes, setU53(bytes, idBytes, end.time), end.order), latest)
  bytes[at++] = Number(isNewest)
  for (const { time, order, type, key, value, tag, expiresAt, version, last, multiMaster } of changes) {
    at = setU53(bytes, setU53(bytes, at, time), order)
    const explicitVersion = version === time ? 0 : version
    if (multiMaster !== undefined) {
      const state = type === 'reset' ? noBytes : encodeMultiMasterState(multiMaster)
      const kind = type === 'reset' ? asMultiMasterReset : asMultiMaster
      bytes[at++] = Number(last)
      at = encodeWrite(bytes, at, key, 0, key.length, state, 0, state.length, 0, kind, explicitVersion)
      continue
    }
    bytes[at++] = type === 'reset' ? isReset : Number(last)
    if (type === 'reset') continue
    const kind = type === 'put' ? tag : type === 'delete' ? asDeletion : asRange
    at = encodeWrite(bytes, at, key, 0, key.length, value, 0, value.length, expiresAt, kind, explicitVersion)
  }
  return bytes.subarray(0, at)
}

/**
 * Decodes a page that `encodeHistoryPage` produced. The keys and values of its changes are views of `page`, not copies.
 */
export function decodeHistoryPage(page: Uint8Array): HistoryPage {
  // Use a plain `Uint8Array`, because `subarray` is slower on a `Buffer`.
  const bytes = new Uint8Array(page.buffer, page.byteOffset, page.length)
  const changes: HistoryChange[] = []
  for (let at = pageHeaderBytes; at < bytes.length;) {
    const time = u53(bytes, at)
    const order = u53(bytes, at + 8)
    const kind = bytes[at + 16]
    const start = at + changeHeaderBytes
    at = kind === isReset ? start : endOfWrite(bytes, start)
    changes.push(kind === isReset ? resetAt(time, order) : readWrite(bytes, start, at, time, order, kind === 1))
  }
  return {
    id: bytes.subarray(0, idBytes).toHex(),
    changes,
    end: { time: u53(bytes, idBytes), order: u53(bytes, idBytes + 8) },
    latest: u53(bytes, idBytes + 16),
    isNewest: bytes[idBytes + 24] === 1,
  }
}

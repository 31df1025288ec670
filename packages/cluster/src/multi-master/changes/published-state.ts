import { asMultiMaster, asMultiMasterReset, bufferOf, encodeMultiMasterState } from '@caskade/engine/internal'
import type { HistoryWrite } from '../../port/history-journal.js'
import { isInWindow, isLeft } from '../../port/key-move.js'
import { type BucketPrefix, isDeleted, type Topology } from '../../port/topology.js'
import { contextOf } from '../record/context-format.js'
import { sameBytes } from '../record/merge-records.js'
import { hasVisibleSibling, recordVersion, visibleSiblings } from '../record/read-record.js'
import { decodeRecord } from '../record/record-format.js'
import { bucketOfKey, clientKeyHasPrefix, clientKeyOf } from '../replication/stored-key.js'
import { scopeOfBucket } from './bucket-scope.js'
import { bucketResetKey, decodeBucketReset } from './mark-format.js'

const noBytes = new Uint8Array(0)
/** A journal entry must fit into a frame. Only many concurrent writes of huge values reach this size. */
const recordBytesMax = 128 << 20

/** Returns the key whose mark stands for a reset of this bucket. */
export const resetKeyOf = (topology: Topology, bucket: number): Uint8Array =>
  bucketResetKey(bucket, scopeOfBucket(topology, bucket))

/**
 * Returns the write for the key of a reset, or `undefined` if its bucket has had no keys since the cause. It has the
 * scope in the key, because the bucket may have lost its prefix since, and that in the leader's topology, because the
 * node that made the mark may have had an outdated one.
 */
export function resetWrite(topology: Topology, key: Uint8Array): HistoryWrite | undefined {
  const write = { key: noBytes, value: noBytes, tag: asMultiMasterReset, version: 0 }
  const reset = decodeBucketReset(key)
  if (reset === undefined) return write
  const current = scopeOfBucket(topology, reset.bucket) ?? noBytes
  const value = sameBytes(current, reset.scope) ? current : Buffer.concat([current, reset.scope])
  return value.length === 0 ? undefined : { ...write, value }
}

/** Whether the history gets a reset instead of this record. */
export const isOversized = (record: Uint8Array | undefined): boolean => (record?.length ?? 0) > recordBytesMax

/** Returns the write with which the history lists a key's record. The first byte of a stored value is its tag. */
export function stateWrite(key: Uint8Array, record: Uint8Array | undefined, nowMs: number): HistoryWrite {
  // Expiry is no deletion, so values that have all expired are listed with their expiry times.
  const wallMs = record !== undefined && hasExpired(record, nowMs) ? 0 : nowMs
  const siblings = (record === undefined ? [] : visibleSiblings(record, wallMs)).map(
    ({ value, expiresAt, stampMs, revisedAt }) => ({
      value: value.subarray(1),
      tag: value[0] ?? 0,
      expiresAt,
      timestampMs: revisedAt?.stampMs ?? stampMs,
    }),
  )
  return {
    key: clientKeyOf(key),
    value: encodeMultiMasterState({ context: record === undefined ? noBytes : contextOf(key, record), siblings }),
    tag: asMultiMaster,
    version: record === undefined ? 0 : recordVersion(record, wallMs),
    isDeletion: siblings.length === 0,
  }
}

const hasExpired = (record: Uint8Array, wallMs: number): boolean =>
  !hasVisibleSibling(record, wallMs) && !decodeRecord(record).siblings.some(({ tombstone }) => tombstone)

/**
 * Returns a test of whether clients see a stored key. They do not while it belongs to another store. The
 * tombstones of such keys would delete the other store's keys in a mirror.
 */
export function visibleKeys(topology: Topology): (key: Uint8Array) => boolean {
  const { keyMove } = topology
  const stored = (topology.prefixes ?? []).filter(({ state }) => state !== 'creating')
  const without = (state: BucketPrefix['state']) => stored.filter((each) => each.state !== state)
  const inTarget = visibleAmong(topology, without('leaving'))
  if (keyMove === undefined) return inTarget
  const inSource = visibleAmong(topology, without('arriving'))
  return (key) => (isLeft(keyMove, nameOf(key)) ? inSource(key) : inTarget(key))
}

const nameOf = (key: Uint8Array): string => bufferOf(clientKeyOf(key)).toString('latin1')

/** Whether a key move is copying this stored key, so that clients may see it at any moment. */
export const isBeingCopied = ({ keyMove }: Topology, key: Uint8Array): boolean =>
  keyMove?.window?.phase === 'closed' && isInWindow(keyMove.window, nameOf(key))

function visibleAmong(topology: Topology, prefixes: readonly BucketPrefix[]): (key: Uint8Array) => boolean {
  const bytesOf = ({ prefix }: { prefix: string }): Uint8Array => Buffer.from(prefix)
  const longestFirst = prefixes
    .map((each) => ({ bytes: bytesOf(each), bucket: topology.buckets.find(({ name }) => name === each.multiMaster) }))
    .sort((a, b) => b.bytes.length - a.bytes.length)
  const inUse = new Set(topology.buckets.filter((bucket) => !isDeleted(topology, bucket)).map(({ number }) => number))
  const named = new Set(
    topology.prefixes?.flatMap(({ state, multiMaster }) => (state === 'creating' ? [] : multiMaster)),
  )
  const withPrefix = new Set(topology.buckets.filter(({ name }) => named.has(name)).map(({ number }) => number))
  return (key) => {
    const number = bucketOfKey(key)
    if (!withPrefix.has(number)) return inUse.has(number)
    return longestFirst.find(({ bytes }) => clientKeyHasPrefix(key, bytes))?.bucket?.number === number
  }
}

import { hybridTimeOf, viewOf } from '@caskade/engine'
import type { MemberNumber } from '../port/identity.js'
import type { PartitionConfig } from '../port/partition-config.js'
import { entryHeaderBytes, paddedBytes, sealEntry } from '../strong/journal/block-format.js'
import type { Entry, EntryId } from '../strong/journal/entry.js'
import type { ResumePoint } from '../strong/journal/resume-point.js'
import type {
  Append,
  AppendAck,
  AppendReject,
  Block,
  BlockAck,
  ChunkAck,
  FetchEntries,
  FetchEntriesResponse,
  Heartbeat,
  HeartbeatAck,
  Prepare,
  PrepareAck,
  SnapshotChunk,
} from '../strong/journal/strong-message.js'
import { noWrites, WriteListBuilder } from '../strong/journal/write-list.js'

/*
 * Builds the inputs of a `ScriptedNode`. Messages are about partition 1 unless they name another, and `3/2` denotes
 * entry 3 of term 2.
 */

/** The wall clock when a script begins, and the same as a hybrid time. */
export const startMs = 1_800_000_000_000
export const startTime: number = hybridTimeOf(startMs)
/** A node's snapshot ids, request ids and lease versions start at its boot number times this. */
export const idsPerBoot: number = 2 ** 30

export function idOf(text: string): EntryId {
  const [number, term] = text.split('/').map(Number)
  return { number: number!, term: term! }
}

/** Returns a key as `ModelStrongStore` stores it: after its partition number. */
export const storedKeyOf = (key: string, partition = 1): Uint8Array =>
  Buffer.from(String.fromCharCode(partition) + key, 'latin1')

/** Encodes writes such as `a=1 -b`, which puts `a` and deletes `b`. */
export function writesOf(text: string, partition = 1, stamp = 0): Uint8Array {
  const list = new WriteListBuilder()
  for (const write of text.split(' ').filter(Boolean)) {
    const [name, value] = write.replace(/^-/, '').split('=')
    const key = storedKeyOf(name!, partition)
    if (value === undefined) list.delete(key, 0, key.length)
    else list.put(key, 0, key.length, Buffer.from(value), 0, value.length, 0, 0, stamp)
  }
  return list.take()
}

/** Returns entries with these terms that follow index `after`. Entry 3 of term 2 writes `k3=2` at `startTime + 3`. */
export const entriesOf = (after: number, terms: readonly number[], partition = 1): Entry[] =>
  terms.map((term, i) => ({
    term,
    time: startTime + after + i + 1,
    writes: writesOf(`k${after + i + 1}=${term}`, partition),
  }))

export const config = (
  term: number,
  leader: MemberNumber,
  owners: readonly MemberNumber[] = [1, 2, 3],
): PartitionConfig => ({ term, leader, owners, settled: false })

export const settled = (...args: Parameters<typeof config>): PartitionConfig => ({ ...config(...args), settled: true })

/** A resume point for the keys after `after` up to `upTo`. An empty bound is the start of the store. */
export const resumePoint = (after: string, upTo: string, added: number, newest: string): ResumePoint => ({
  after: after === '' ? new Uint8Array() : storedKeyOf(after),
  upTo: upTo === '' ? new Uint8Array() : storedKeyOf(upTo),
  added,
  newest: idOf(newest),
})

export function append(term: number, after: string, terms: readonly number[] = [], more: Partial<Append> = {}): Append {
  const { number: prevIndex, term: prevTerm } = idOf(after)
  const entries = entriesOf(prevIndex, terms, more.partition)
  const last = Math.max(prevIndex + terms.length, more.commit ?? 0)
  return { kind: 'append', partition: 1, term, prevIndex, prevTerm, entries, commit: 0, last, followerBoot: 0, ...more }
}

export const appendAck = (term: number, matchIndex: number, applied = 0, partition = 1): AppendAck => ({
  kind: 'appendAck',
  partition,
  term,
  matchIndex,
  applied,
})

export const appendReject = (term: number, prevIndex: number, applied = 0, resume?: ResumePoint): AppendReject => ({
  kind: 'appendReject',
  partition: 1,
  term,
  prevIndex,
  applied,
  resume,
})

export const prepare = (term: number, partition = 1): Prepare => ({ kind: 'prepare', partition, term })

export const prepareAck = (term: number, last: string, more: Partial<PrepareAck> = {}): PrepareAck => ({
  kind: 'prepareAck',
  partition: 1,
  term,
  last: idOf(last),
  hasIntactLog: true,
  damaged: false,
  hasSavedRecords: false,
  time: 0,
  ...more,
})

export function fetchEntries(term: number, after: string): FetchEntries {
  const { number: prevIndex, term: prevTerm } = idOf(after)
  return { kind: 'fetchEntries', partition: 1, term, prevIndex, prevTerm }
}

export const fetched = (
  term: number,
  prevIndex: number,
  terms: readonly number[],
  last: number = prevIndex + terms.length,
): FetchEntriesResponse => ({
  kind: 'fetchEntriesResponse',
  partition: 1,
  term,
  prevIndex,
  entries: entriesOf(prevIndex, terms),
  last,
})

/** A chunk of snapshot 1, which began at entry `from`. */
export const chunk = (term: number, from: string, index: number, more: Partial<SnapshotChunk> = {}): SnapshotChunk => ({
  kind: 'snapshotChunk',
  partition: 1,
  term,
  snapshot: 1,
  index,
  from: idOf(from),
  writes: noWrites,
  end: undefined,
  entries: [],
  last: idOf(from).number,
  time: startTime + idOf(from).number,
  ...more,
})

/** Acknowledges chunks of the node's `snapshot`th snapshot since its first start. */
export const chunkAck = (term: number, nextChunk: number, snapshot = 1, partition = 1): ChunkAck => ({
  kind: 'chunkAck',
  partition,
  term,
  snapshot: idsPerBoot + snapshot,
  nextChunk,
})

export const heartbeat = (more: Partial<Heartbeat> = {}): Heartbeat => ({
  kind: 'heartbeat',
  boot: 1,
  sentMs: 0,
  knownVersion: 0,
  time: startTime,
  ...more,
})

export const heartbeatAck = (sentMs: number, more: Partial<HeartbeatAck> = {}): HeartbeatAck => ({
  kind: 'heartbeatAck',
  boot: 1,
  sentMs,
  version: idsPerBoot + 1,
  followedTerms: new Map([[1, 1]]),
  refuses: false,
  ...more,
})

/** Encodes an entry as in a block. */
export function blockEntry(
  partition: number,
  number: number,
  { term, time, writes }: Entry,
  hasHidden = false,
): Uint8Array {
  const bytes = new Uint8Array(paddedBytes(entryHeaderBytes + writes.length))
  bytes.set(writes, entryHeaderBytes)
  const header = { partition, number, term, time, start: entryHeaderBytes, end: entryHeaderBytes + writes.length }
  sealEntry(viewOf(bytes), header, 0, hasHidden)
  return bytes
}

/** A block with entries such as `3/1 p2:2/1`, of which the second is in partition 2. */
export function block(number: number, entries: string, more: Partial<Block> = {}): Block {
  const parts = [...entries.matchAll(/(?:p(\d+):)?(\d+)\/(\d+)/g)].map(([, partition = 1, index, term]) =>
    blockEntry(+partition, +index!, entriesOf(+index! - 1, [+term!], +partition)[0]!),
  )
  const bytes = new Uint8Array(Buffer.concat(parts))
  return {
    kind: 'block',
    boot: 1,
    number,
    committedAfter: 0,
    committedUpTo: 0,
    uncommitted: [],
    entries: bytes,
    ...more,
  }
}

export const blockAck = (number: number, more: Partial<BlockAck> = {}): BlockAck => ({
  kind: 'blockAck',
  boot: 1,
  number,
  refused: [],
  applied: 0,
  ...more,
})

import { headBytesOf } from '../multi-master/record/read-record.js'
import { replyStatus } from '../multi-master/replication/reply-status.js'
import type { MultiMasterNode } from '../node/multi-master-node.js'
import type { ClientRequest } from '../port/client-request.js'
import {
  BlockEntries,
  type BlockEntry,
  EntryHead,
  readBlockReply,
  writeBlockReply,
  writeEntry,
} from '../wire/block-messages.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'
import { beginMessage, endMessage, frameHeaderBytes, sealFrame, writeFrameHeader } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'
import { type RequestRef, readKeyMessage, readReplicatedRecord, requesterKind } from '../wire/replication-messages.js'
import { deliver } from './deliver.js'
import type { ModelReplicaStore } from './model-replica-store.js'
import { keyOf, nameOf, type StatusName, statusName } from './replica-rig.js'
import { idOf, SmallCluster, type SmallClusterOptions, text, valuesOf } from './small-cluster.js'
import { recordOf, recordText } from './test-records.js'

/** An entry of a block. That of a read has only the head of its record. */
export interface Entry {
  readonly key: string | Uint8Array
  readonly record?: string | undefined
  /** See `EntryHead.leaf`. */
  readonly leaf?: readonly number[]
  readonly replacesAll?: boolean
  readonly isRewrite?: boolean
  readonly replicaEpoch?: number
  readonly partition?: number
}

export type Exception = readonly [index: number, status: StatusName, record?: string | undefined]

/** Returns the body of a block with the id 7. */
export function blockOf(type: number, entries: readonly Entry[]): Uint8Array {
  const writer = new ByteWriter()
  writer.u32(7)
  for (const {
    key,
    record,
    leaf,
    replacesAll = false,
    isRewrite = false,
    replicaEpoch = 1,
    partition = 0,
  } of entries) {
    const bytes = record === undefined ? undefined : recordOf(record)
    const length = bytes === undefined ? 0 : type === messageType.readBlock ? headBytesOf(bytes) : bytes.length
    const stored = typeof key === 'string' ? keyOf(key) : key
    const head = Object.assign(new EntryHead(), { replicaEpoch, partition, key: stored, isRewrite, replacesAll })
    head.hasLeaf = leaf !== undefined
    head.leaf.set(leaf ?? [])
    writeEntry(writer, head, bytes, length)
  }
  return writer.copy()
}

/** Decodes the entries at which the reader stands. */
export function entriesOf(reader: ByteReader, requester: number): BlockEntry[] {
  const entries = new BlockEntries()
  entries.read(reader)
  return Array.from({ length: entries.count }, (_, i) => entries.decode(i, requester))
}

export function replyOf(block: RequestRef, exceptions: readonly Exception[]): Uint8Array {
  const writer = new ByteWriter()
  const encoded = exceptions.map(([index, status, record]) => ({
    index,
    status: replyStatus[status],
    record: record === undefined ? undefined : recordOf(record),
  }))
  writeBlockReply(writer, { ...block, exceptions: encoded })
  return writer.copy()
}

/**
 * One whole multi-master node, member 1, for exact tests of the packed path. The test plays the other members. Keys are
 * in the `siblings` bucket, records use the notation of test-records.ts, and both clocks begin at 1000.
 */
export class BlockRig {
  readonly cluster: SmallCluster
  /** The latest block that each member was sent. */
  readonly blocks = new Map<number, RequestRef>()
  #ids = 0

  constructor(options: SmallClusterOptions = {}) {
    this.cluster = new SmallCluster({ nodes: 5, ...options })
    this.cluster.wallMs = 1000
  }

  get node(): MultiMasterNode {
    return this.cluster.nodes[1]!
  }

  get store(): ModelReplicaStore {
    return this.cluster.stores[1]!
  }

  /** The answers to clients since the previous call: the request's id, the status or error code, and any values. */
  answers(): string[] {
    const all = [...this.cluster.results]
    this.cluster.results.clear()
    return all.map(([id, each]) => [id, each.status === 'error' ? each.code : each.status, ...valuesOf(each)].join(' '))
  }

  /** Stores records by the names of their keys, as durable ones. */
  put(records: Record<string, string>): this {
    for (const [name, record] of Object.entries(records)) this.store.put(0, keyOf(name), recordOf(record))
    this.store.sync()
    return this
  }

  stored(name: string): string | undefined {
    return recordText(this.store.get(0, keyOf(name)))
  }

  /** Makes each record wait for a load. Returns the functions that end the loads. */
  coolDown(): (() => void)[] {
    const ends: (() => void)[] = []
    this.store.loadLater = (end) => ends.push(end)
    return ends
  }

  /** Lets the store prefetch batches of two keys. Returns the list of the announced keys and the prefetches. */
  watchPrefetches(): string[] {
    const calls: string[] = []
    Object.assign(this.store, {
      announce: (_: number, key: Uint8Array, start: number, end: number) =>
        calls.push(nameOf(key.subarray(start, end))) % 3 !== 2,
      prefetch: () => calls.push('prefetch'),
    })
    return calls
  }

  /** Starts a request with a deadline in one second, without ending the turn. Ids count from 1. */
  start(type: 'get' | 'put', name: string, more: object = {}): this {
    const { cluster } = this
    const request = { type, id: ++this.#ids, bucket: 's', key: text(name), value: text('v') }
    this.node.request({ ...request, deadlineMs: cluster.nowMs + 1000, ...more } as ClientRequest, cluster.now())
    return this
  }

  receive(from: number, type: number, body: Uint8Array): this {
    const writer = new ByteWriter()
    writeFrameHeader(writer, { clusterHigh: 0xc1a57e, clusterLow: 1, member: from, incarnation: 1, epoch: 1 })
    const start = beginMessage(writer, type)
    writer.bytes(body)
    endMessage(writer, start)
    const frame = writer.copy()
    sealFrame(frame)
    deliver(frame, (bytes) => this.node.receive(idOf(from), bytes, this.cluster.now()))
    return this
  }

  /** Answers a block, by default the member's latest one. */
  reply(from: number, exceptions: readonly Exception[] = [], block = this.blocks.get(from)!): this {
    return this.receive(from, messageType.blockReply, replyOf(block, exceptions))
  }

  /** Sets the monotonic clock. */
  at(nowMs: number): this {
    this.cluster.nowMs = nowMs
    return this
  }

  /** Ends the turn, and returns the blocks, their replies, `get` and `replicate` messages, sorted by their receivers. */
  turn(): string[] {
    this.node.tick(this.cluster.now())
    const messages: string[] = []
    const [reader, body] = [new ByteReader(), new ByteReader()]
    for (const { to, frame } of this.cluster.sent.splice(0).sort((a, b) => a.to - b.to))
      for (reader.reset(frame, frameHeaderBytes); reader.remaining > 0;) {
        const type = reader.u8()
        body.reset(reader.longBytes())
        const message = this.#describe(to, type, body)
        if (message !== undefined) messages.push(`${to} ${message}`)
      }
    return messages
  }

  /** A key is followed by `?` if a read offers a head, and by `!` if a write has `replacesAll`. */
  #describe(to: number, type: number, reader: ByteReader): string | undefined {
    if (type === messageType.get) return `get ${nameOf(readKeyMessage(reader).key)}`
    if (type === messageType.replicate)
      return `replicate ${nameOf(readKeyMessage(reader).key)}${readReplicatedRecord(reader).replacesAll ? '!' : ''}`
    if (type === messageType.blockReply) {
      const { requester, id, exceptions } = readBlockReply(reader)
      const parts = exceptions.map(({ index, status, record }) =>
        [index, statusName(status), recordText(record)?.slice(0, 40) ?? []].flat().join(' '),
      )
      return [`${requester === requesterKind.reads ? 'read' : 'write'} reply ${id}`, ...parts].join('; ')
    }
    if (type !== messageType.readBlock && type !== messageType.writeBlock) return undefined
    const isRead = type === messageType.readBlock
    const requester = isRead ? requesterKind.reads : requesterKind.minter
    this.blocks.set(to, { requester, id: reader.u32() })
    const words = [isRead ? 'read' : 'write']
    for (const { key, record, replacesAll } of entriesOf(reader, requester))
      words.push(`${nameOf(key)}${isRead && record ? '?' : ''}${replacesAll ? '!' : ''}`)
    return words.join(' ')
  }
}

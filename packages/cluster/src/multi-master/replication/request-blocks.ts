import { IdMap, idMask } from '../../port/id-map.js'
import type { MemberNumber } from '../../port/identity.js'
import {
  type BlockException,
  type BlockReply,
  blockEntriesMax,
  type EntryHead,
  writeEntry,
} from '../../wire/block-messages.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import type { MultiMasterDeps } from './multi-master-deps.js'

/** A block is closed at this size. It is also the size of the largest record that is worth copying into one. */
export const blockBytesMax: number = 64 << 10

/** How many requests have ended on each path. */
export interface PathCounts {
  packed: number
  general: number
}

/** The requests of one kind that have begun in one turn. They share a timer, and their state is kept in columns. */
export interface Run {
  /** The latest deadline of the requests. */
  readonly lastDeadlineMs: number
  /** Whether further replicas have been asked, because the first ones were late. */
  readonly isHedged?: boolean
}

export interface Block<Owner extends Run> {
  readonly member: MemberNumber
  id: number
  readonly run: Owner
  readonly isHedge: boolean
  /** For each entry, the index of its request in the run. */
  readonly indexes: number[]
}

/** Whether this node may send blocks. */
export const packsRequests = ({ config }: MultiMasterDeps): boolean => config.packsRequests

/**
 * Collects the entries of a run into one block for each peer, and remembers the blocks until they are answered.
 * `PackedReads` and `PackedWrites` each own one, and keep the timers of their runs themselves.
 *
 * A block that does not fit into the peer's queue is dropped, as if the network had lost it.
 */
export class RequestBlocks<Owner extends Run> {
  readonly #deps: MultiMasterDeps
  readonly #send: (to: MemberNumber, id: number, entries: ByteWriter) => boolean
  /** The open block and its entries, by member number. */
  readonly #open: (Block<Owner> | undefined)[] = []
  readonly #writers: ByteWriter[] = []
  readonly #openMembers: MemberNumber[] = []
  /** The unanswered blocks by id, the oldest first. */
  readonly #sent = new IdMap<Block<Owner>>()
  #lastId: number
  #sweepAtMs = 0

  /** `firstId` must be random, so that a late reply matches no other block, even after a restart. */
  constructor(
    deps: MultiMasterDeps,
    firstId: number,
    send: (to: MemberNumber, id: number, entries: ByteWriter) => boolean,
  ) {
    this.#deps = deps
    this.#lastId = firstId
    this.#send = send
  }

  /** Adds an entry with the first `bytes` bytes of the record. */
  add(
    member: MemberNumber,
    run: Owner,
    index: number,
    head: EntryHead,
    record: Uint8Array | undefined,
    bytes: number,
  ): void {
    const open = this.#open[member]
    const block = open?.run === run ? open : this.#begin(member, run)
    const writer = this.#writers[member]!
    writeEntry(writer, head, record, bytes)
    if (block.indexes.push(index) === blockEntriesMax || writer.length >= this.#bytesMax) this.close(member)
  }

  get #bytesMax(): number {
    return Math.min(blockBytesMax, this.#deps.config.peerBytesMax / 8)
  }

  #begin(member: MemberNumber, run: Owner): Block<Owner> {
    this.close(member)
    const block = { member, id: -1, run, isHedge: run.isHedged === true, indexes: [] }
    this.#open[member] = block
    this.#writers[member] ??= new ByteWriter()
    this.#openMembers.push(member)
    return block
  }

  /** Queues the member's open block, if there is one, so that no later message overtakes it. */
  close(member: MemberNumber): void {
    const block = this.#open[member]
    if (block === undefined) return
    const writer = this.#writers[member]!
    this.#open[member] = undefined
    block.id = this.#lastId = (this.#lastId + 1) & idMask
    if (this.#send(member, block.id, writer)) this.#sent.add(block.id, block)
    writer.clear()
  }

  /** Queues all open blocks, and forgets those that no request waits for any more. */
  flush(nowMs: number): void {
    if (this.#openMembers.length === 0) return
    while (this.#openMembers.length > 0) this.close(this.#openMembers.pop()!)
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = nowMs + this.#deps.config.resendIntervalMs
    for (const { id, run } of this.#sent.values()) if (run.lastDeadlineMs <= nowMs) this.#sent.delete(id)
  }

  /**
   * Returns and forgets the block that a reply answers, or returns `undefined` if it is unknown.
   *
   * @throws MalformedFrameError if the reply names an entry that the block does not have
   */
  take(from: MemberNumber, { id, exceptions }: BlockReply): Block<Owner> | undefined {
    const block = this.#sent.get(id)
    if (block?.member !== from) return undefined
    const last: BlockException | undefined = exceptions.at(-1)
    if (last !== undefined && last.index >= block.indexes.length)
      throw new MalformedFrameError(
        0,
        `a reply refers to entry ${last.index}, but the request has only ${block.indexes.length} entries`,
      )
    this.#sent.delete(id)
    return block
  }
}

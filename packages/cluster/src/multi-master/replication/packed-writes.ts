import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { type BlockReply, EntryHead } from '../../wire/block-messages.js'
import { messageType } from '../../wire/message-type.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import type { Messenger } from './messenger.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { isQuorum } from './quorum.js'
import { replyStatus } from './reply-status.js'
import { RequestBlocks, type Run } from './request-blocks.js'
import { bitOf, type Route } from './route.js'

/** A write that has been minted and stored, but not replicated. */
export interface StoredWrite {
  /** The member that received the client's request. `originId` is the request's id on that member. */
  readonly origin: MemberNumber
  readonly originId: number
  readonly write: ClientWrite
  readonly bucket: Bucket
  readonly route: Route
  readonly key: Uint8Array
  readonly record: Uint8Array
  readonly deadlineMs: number
}

/** What has become of a write in its run. See `MintedWrite`. */
export interface WriteProgress {
  readonly acks: number
  readonly isAnswered: boolean
  readonly localLsn: number
  readonly sentAtMs: number
  readonly wakeAtMs: number
}

/** The part of `Minter` that `PackedWrites` calls. */
export interface GeneralWrites {
  acknowledge(origin: MemberNumber, id: number, bucket: Bucket, key: Uint8Array, record: Uint8Array, now: Now): void
  /** Continues a write on the general path, and returns the id under which it takes the replicas' answers. */
  adopt(write: StoredWrite, progress: WriteProgress, now: Now): number
  onAnswer(from: MemberNumber, id: number, status: number, record: Uint8Array | undefined, now: Now): void
}

/** The value of `needed` for a write whose client has its response. */
const answered = 0
/** The value of `needed` for a write that has left its run. */
const ended = -1

/** The writes of one turn. Each array has one element for each write. */
class WriteRun implements Run {
  readonly sentAtMs: number
  wakeAtMs: number
  lastDeadlineMs = 0
  lastAnsweredAtMs = 0
  /** Number of writes that have not ended. */
  size = 0
  /** This node has counted its own acknowledgement of the first `syncedCount` writes. The others wait for `lsn`. */
  syncedCount = 0
  lsn = 0
  readonly origins: MemberNumber[] = []
  readonly originIds: number[] = []
  readonly writes: ClientWrite[] = []
  readonly buckets: Bucket[] = []
  readonly routes: Route[] = []
  readonly keys: Uint8Array[] = []
  readonly records: Uint8Array[] = []
  readonly deadlinesMs: number[] = []
  /** The write quorum, `answered` or `ended`. */
  readonly needed: number[] = []
  /** The replicas that have the record durably. Bit i stands for `route.members[i]`. */
  readonly acks: number[] = []
  /** The ids of the writes that the general path has adopted, by their indexes. */
  adopted: Map<number, number> | undefined

  constructor(sentAtMs: number, wakeAtMs: number) {
    this.sentAtMs = sentAtMs
    this.wakeAtMs = wakeAtMs
  }

  /** Drops the values, because an unanswered block may refer to the run for much longer. */
  release(): void {
    this.writes.length = this.keys.length = this.records.length = 0
  }
}

/**
 * Sends the records that `Minter` has minted in one block for each peer and turn, and counts their acknowledgements
 * (docs/internals/cluster/multi-master.md#the-packed-path). It handles only success: after any other answer, a timeout,
 * a disconnect or a new topology, `Minter` adopts the write together with its acknowledgements.
 */
export class PackedWrites {
  wakeAtMs = Number.POSITIVE_INFINITY
  /** Number of writes in runs. */
  size = 0
  /** The head of the next write's entries, which `Minter` fills in. */
  readonly head: EntryHead = new EntryHead()
  readonly #deps: MultiMasterDeps
  readonly #general: GeneralWrites
  /** A negative index in a block stands for the write with the id `~index` on the general path. */
  readonly #blocks: RequestBlocks<WriteRun>
  /** The runs that may have writes left, the oldest first. */
  readonly #runs: WriteRun[] = []
  #open: WriteRun | undefined

  constructor(deps: MultiMasterDeps, messenger: Messenger, firstId: number, general: GeneralWrites) {
    this.#deps = deps
    this.#general = general
    this.#blocks = new RequestBlocks(deps, firstId, (to, id, entries) =>
      messenger.block(to, messageType.writeBlock, id, entries),
    )
  }

  /** Replicates a write, whose quorum is `needed`, to all other replicas. */
  add(stored: StoredWrite, needed: number, now: Now): void {
    const { self, local } = this.#deps
    const { route, key, record, deadlineMs } = stored
    const run = this.#openRun(deadlineMs, now.monotonicMs)
    const index = run.acks.push(0) - 1
    run.origins.push(stored.origin)
    run.originIds.push(stored.originId)
    run.writes.push(stored.write)
    run.buckets.push(stored.bucket)
    run.routes.push(route)
    run.keys.push(key)
    run.records.push(record)
    run.deadlinesMs.push(deadlineMs)
    run.needed.push(needed)
    run.lsn = Math.max(run.lsn, local.lsnOf(route.partition, key))
    run.wakeAtMs = Math.min(run.wakeAtMs, deadlineMs)
    run.size++
    this.size++
    for (const member of route.members)
      if (member !== self) this.#blocks.add(member, run, index, this.head, record, record.length)
  }

  /** Sends the record of a write that is on the general path from the start, where it has this `id`. */
  addGeneral(member: MemberNumber, id: number, record: Uint8Array, deadlineMs: number, nowMs: number): void {
    this.#blocks.add(member, this.#openRun(deadlineMs, nowMs), ~id, this.head, record, record.length)
  }

  #openRun(deadlineMs: number, nowMs: number): WriteRun {
    if (this.#open === undefined) {
      this.#open = new WriteRun(nowMs, nowMs + this.#deps.config.resendIntervalMs)
      this.#runs.push(this.#open)
    }
    this.#open.lastDeadlineMs = Math.max(this.#open.lastDeadlineMs, deadlineMs)
    return this.#open
  }

  /** Queues the member's open block, so that no later write of a key overtakes an earlier one. */
  close(member: MemberNumber): void {
    this.#blocks.close(member)
  }

  onReply(from: MemberNumber, reply: BlockReply, now: Now): void {
    const block = this.#blocks.take(from, reply)
    if (block === undefined) return
    const { run, indexes } = block
    const { exceptions } = reply
    for (let i = 0, next = 0; i < indexes.length; i++) {
      const index = indexes[i]!
      const exception = next < exceptions.length && exceptions[next]!.index === i ? exceptions[next++] : undefined
      if (index >= 0 && run.needed[index] !== ended) {
        if (exception === undefined) {
          this.#count(run, index, from, now)
          continue
        }
        this.#leave(run, index, now)
      }
      const id = index < 0 ? ~index : run.adopted?.get(index)
      if (id !== undefined)
        this.#general.onAnswer(from, id, exception?.status ?? replyStatus.ok, exception?.record, now)
    }
  }

  /** Counts a replica that has the record durably. */
  #count(run: WriteRun, index: number, member: MemberNumber, now: Now): void {
    const route = run.routes[index]!
    const needed = run.needed[index]!
    const acks = run.acks[index]! | bitOf(route, member)
    run.acks[index] = acks
    if (needed !== answered) {
      if (now.monotonicMs >= run.deadlinesMs[index]!) return void this.#leave(run, index, now)
      if (!isQuorum(route.writeSets, acks, needed) || !isQuorum(route.retainedSets, acks, 1)) return
      run.needed[index] = answered
      run.lastAnsweredAtMs = now.monotonicMs
      const { origins, originIds, buckets, keys, records } = run
      this.#general.acknowledge(origins[index]!, originIds[index]!, buckets[index]!, keys[index]!, records[index]!, now)
    }
    if (acks === route.membersMask) this.#end(run, index)
  }

  #end(run: WriteRun, index: number): void {
    invariant(run.needed[index] !== ended, 'write %s of a run must end only once', index)
    run.needed[index] = ended
    run.size--
    this.size--
  }

  #leave(run: WriteRun, index: number, now: Now): void {
    const isAnswered = run.needed[index] === answered
    this.#end(run, index)
    const stored: StoredWrite = {
      origin: run.origins[index]!,
      originId: run.originIds[index]!,
      write: run.writes[index]!,
      bucket: run.buckets[index]!,
      route: run.routes[index]!,
      key: run.keys[index]!,
      record: run.records[index]!,
      deadlineMs: run.deadlinesMs[index]!,
    }
    const progress: WriteProgress = {
      acks: run.acks[index]!,
      isAnswered,
      localLsn: index < run.syncedCount ? Number.POSITIVE_INFINITY : run.lsn,
      sentAtMs: run.sentAtMs,
      wakeAtMs: (isAnswered ? run.lastAnsweredAtMs : run.sentAtMs) + this.#deps.config.resendIntervalMs,
    }
    run.adopted ??= new Map()
    run.adopted.set(index, this.#general.adopt(stored, progress, now))
  }

  /** Hands the writes of all runs that are due by `dueMs` to the general path, by default those of all runs. */
  leaveAll(now: Now, dueMs: number = Number.POSITIVE_INFINITY): void {
    for (const run of this.#runs)
      for (let index = 0; run.wakeAtMs <= dueMs && run.size > 0; index++)
        if (run.needed[index] !== ended) this.#leave(run, index, now)
  }

  /** Counts this node's own acknowledgements. */
  onDurable(now: Now): void {
    const { store, self } = this.#deps
    for (const run of this.#runs)
      while (run.syncedCount < run.acks.length && run.lsn <= store.durableTicket) {
        const index = run.syncedCount++
        if (run.needed[index] !== ended) this.#count(run, index, self, now)
      }
  }

  /** Ends a turn: queues its blocks, and computes `wakeAtMs`. */
  flush(now: Now): void {
    const runs = this.#runs
    if (runs.length === 0) return
    // A retry that the record already contains needs no further sync.
    if (this.#open !== undefined) this.onDurable(now)
    this.#open = undefined
    this.wakeAtMs = Number.POSITIVE_INFINITY
    let kept = 0
    for (const run of runs) {
      if (run.size === 0) run.release()
      else {
        runs[kept++] = run
        this.wakeAtMs = Math.min(this.wakeAtMs, run.wakeAtMs)
      }
    }
    // Unlike setting `length`, `pop` keeps the array's capacity.
    while (runs.length > kept) runs.pop()
    this.#blocks.flush(now.monotonicMs)
  }
}

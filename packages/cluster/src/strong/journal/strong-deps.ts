import type { Catalog } from '@caskade/engine'
import { defaultSizingLimits } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { PaceConfig } from '../../rebalance/planned-pace.js'
import type { EarlyTrimConfig } from './journal-size-policy.js'
import type { JournalStorage, SaveResult, StrongStore } from './journal-storage.js'
import type { LeaseConfig, Leases } from './leases.js'
import type { PartitionTable } from './partition-table.js'
import type { Replica } from './replica.js'
import type { PartitionMessage, StrongMessage } from './strong-message.js'

export interface StrongConfig extends LeaseConfig, PaceConfig {
  /**
   * What an acknowledged write survives: with `process`, a crash of every replica; with `machine`, also a power loss at
   * every replica.
   */
  readonly durability: 'process' | 'machine'
  /** Timeout after which an unanswered message is resent. Must exceed the usual response time. */
  readonly retryMs: number
  /** Resend timeout for a snapshot chunk, which is large and may be queued behind other chunks. */
  readonly chunkRetryMs: number
  /** Approximate maximum size of the entries in one message, and of the entries in flight to a lagging node. */
  readonly messageBytes: number
  /** Bytes in flight to a follower beyond which its entries go in appends, not in blocks. Default: `messageBytes`. */
  readonly blockBytesMax?: number | undefined
  /**
   * Bytes of log retained for lagging replicas. Older entries go to the `Backlog`. With `earlyTrim`, a small node retains
   * them only while a replica is missing them.
   */
  readonly keptBytes: number
  /** Bytes of log writes between two checkpoints, each of which trims the oldest part of the log. */
  readonly checkpointBytes: number
  /** Lets the log of a small node follow its data and its writes. See `EarlyTrim`. If absent, the two sizes are fixed. */
  readonly earlyTrim?: EarlyTrimConfig | undefined
  /** Maximum bytes of uncommitted entries per partition. Beyond that, `StrongNode.begin` refuses further commands. */
  readonly pendingBytesMax: number
  /**
   * Memory limit for this node's unanswered commands. Above it, one that would have to wait fails with `unavailable`.
   * The limits for transactions, for listings and for a leader's replies follow from it.
   */
  readonly waitingBytesMax: number
  /**
   * Maximum number of records scanned per event loop turn for snapshots and repairs. The default takes about a
   * millisecond.
   */
  readonly scannedPerTurn: number
}

/**
 * The outcome of a command at its leader.
 *
 * - `ok`: the command has run, and its result will never be undone.
 * - `elsewhere`: the command has had no effect and never will, so it may be forwarded to the current leader.
 * - `uncertain`: the command may have taken effect, or may still do so.
 */
export type CommitOutcome = 'ok' | 'elsewhere' | 'uncertain'

/**
 * Receives the outputs of a `StrongNode`: messages, command outcomes, proposals for the topology, and reports of
 * failures.
 */
export interface StrongSink {
  send(to: MemberNumber, messages: readonly StrongMessage[]): void
  /** Reports the outcome of the command with this id. Its reply may be sent only if the outcome is `ok`. */
  answer(id: number, answer: CommitOutcome): void
  /**
   * Asks the topology to record that the first entry of this term is committed, by marking its configuration `settled`.
   * Called repeatedly until it has done so.
   */
  settled(partition: number, term: number): void
  /**
   * Asks the topology to appoint the replica `better` as leader, because it has records that the leader of this term is
   * missing. Called repeatedly.
   */
  unfit(partition: number, term: number, better: MemberNumber): void
  /** Reports that the disk refused a write, for example because it is full. Replication work in flight is retried. */
  storageFailed(error: unknown): void
  /**
   * Reports that too few replicas still had all the entries that they acknowledged, so writes after entry `number` may
   * be lost. After corruption, earlier writes may be lost too.
   */
  mayHaveLost(partition: number, number: number): void
  /**
   * Reports that acknowledged writes are lost.
   *
   * - `overwritten`: the leader is missing entries that this replica has applied, so some replica's disk was rolled
   *   back to an old copy.
   * - `damaged`: no replica has intact records.
   */
  hasLost(partition: number, why: 'overwritten' | 'damaged'): void
  /**
   * Reports corruption in the store. `willHeal` is true if all of this node's partitions have other replicas to repair
   * from.
   */
  damaged(where: string, willHeal: boolean): void
  /**
   * Reports the result of a store checkpoint that backs up records before they are erased, because they may be the last
   * copy of acknowledged writes.
   */
  recordsSaved?(result: SaveResult): void
  /** Reports that all damaged partitions have recovered. */
  healed(): void
  /** Reports that the backlog has dropped entries that a replica is missing, so the replica will need snapshots. */
  backlogDropped?(reason: string, partition?: number): void
}

/** The status of the other replicas, according to the topology and the failure detector. */
export interface ReplicaMembership {
  readonly isDead: (member: MemberNumber) => boolean
  /** Whether the member is dead and an operator has removed it, so that no repair waits for it. */
  readonly isGivenUp: (member: MemberNumber) => boolean
  /**
   * Returns the other replicas and learners for which this node keeps the partition's trimmed entries in its `Backlog`,
   * so that they can catch up without a snapshot. See `awaitedReplicas`.
   */
  readonly awaitedIn: (partition: number) => readonly MemberNumber[]
}

export const defaultStrongConfig: StrongConfig = {
  durability: 'process',
  leaseMs: 500,
  clockDrift: 0.1,
  retryMs: 50,
  chunkRetryMs: 1000,
  messageBytes: 1 << 20,
  keptBytes: 64 << 20,
  checkpointBytes: 64 << 20,
  pendingBytesMax: 16 << 20,
  waitingBytesMax: 512 << 20,
  scannedPerTurn: 1000,
  passBytesPerSecond: 16 << 20,
}

/** Returns `waitingBytesMax` for a memory limit. It always holds several of the largest commands. */
export const waitingBytesFor = (memoryLimitBytes = Number.POSITIVE_INFINITY): number =>
  memoryLimitBytes >= 2 ** 31 ? defaultStrongConfig.waitingBytesMax : Math.max(48 << 20, memoryLimitBytes / 8)

/**
 * Returns the journal's size settings for a disk of this size. On a disk smaller than 4 GiB the journal is kept
 * shorter, to leave more space for records. `garbageRatio` is the engine's option.
 */
export function journalSizesFor(
  diskBytes: number,
  garbageRatio: number = defaultSizingLimits.garbageRatio,
): Pick<StrongConfig, 'keptBytes' | 'checkpointBytes' | 'earlyTrim'> {
  const fitted = (bytes: number): number => Math.min(bytes, Math.max(Math.floor(diskBytes / 64), bytes / 4))
  return {
    keptBytes: fitted(defaultStrongConfig.keptBytes),
    checkpointBytes: fitted(defaultStrongConfig.checkpointBytes),
    // At the default ratio, this share of the live data gives a node with 1.5 GiB the fixed sizes.
    earlyTrim: Number.isFinite(garbageRatio) ? { bytesMin: 4 << 20, liveShare: garbageRatio / 32 } : undefined,
  }
}

/** The dependencies and state that the components of a `StrongNode` share. */
export interface StrongDeps {
  readonly self: MemberNumber
  /** Boot number, which increases with each start of the node. */
  readonly boot: number
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  readonly sink: StrongSink
  readonly leases: Leases
  readonly table: PartitionTable
  /** Whether the member's node has permanently lost its data, so that this member will never respond again. */
  readonly isGone: (member: MemberNumber) => boolean
  readonly membership: ReplicaMembership
  /** The clock readings for the message, command or tick that is being handled. */
  now: Now
  /** The index and change history settings from the topology, if it has any. */
  catalog?: Catalog | undefined
  /** The latest wall-clock time against which this node has expired records. See `advanceExpiryClock`. */
  expiryClockMs: number
  /**
   * Queues a message about one partition. It is sent once the replica's promise and the log up to `lsn` are fsynced.
   */
  send(replica: Replica, to: MemberNumber, message: PartitionMessage, lsn?: number): void
  /**
   * Queues a message about many partitions. It is sent once the log is fsynced up to `lsn`, which must cover their
   * promises.
   */
  sendToNode(to: MemberNumber, message: StrongMessage, lsn?: number): void
}

/**
 * Advances the expiry clock to `wallMs`, and returns the time against which commands expire records. This clock never
 * goes backwards, so expired records stay expired if the wall clock is set back. Heartbeats and promises pass it on to
 * the next leader.
 */
export function advanceExpiryClock(deps: StrongDeps, wallMs: number): number {
  deps.expiryClockMs = Math.max(deps.expiryClockMs, wallMs)
  return deps.expiryClockMs
}

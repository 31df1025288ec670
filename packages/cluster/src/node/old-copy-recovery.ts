import { pairOf } from '../coordination/two-nodes.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorOf } from '../store/store-error.js'
import type { JournalStorage } from '../strong/journal/journal-storage.js'
import type { BootNumber } from './boot-number.js'
import type { MultiMasterNode } from './multi-master-node.js'

/** Metadata key that exists from the detection of an old copy until both stores have recorded what they must fetch. */
const metaName = 'old-copy'
/** Maximum time for which an old copy abstains. Without its vote, a voter that is lost for good could not be given up. */
const abstainMsMax = 30_000
const reason = 'the disk of this node is an old copy'

/**
 * Why a node that has found its disk to be an old copy stops.
 * - `old-copy`: its strong partitions were already running. It recovers at its next start.
 * - `old-first`: it is the only voting replica of a two-node cluster, and would overwrite the newer records of the other.
 */
export type OldCopyHalt = 'old-copy' | 'old-first'

export interface OldCopyDeps {
  readonly self: MemberNumber
  readonly store: ReplicaStore
  readonly node: MultiMasterNode
  readonly boot: BootNumber
  /** The journal, if the node takes part in strong partitions. */
  readonly journal: JournalStorage | undefined
  readonly event: NodeSink['event']
  readonly isConfirmedBy: (member: MemberNumber) => boolean
  readonly isGivenUp: (id: NodeId) => boolean
  readonly halt: (why: OldCopyHalt) => void
}

/**
 * Brings a member up to date whose disk is an old copy (docs/internals/cluster/topology.md#old-copies). `CoordinatedNode` owns it.
 *
 * The member keeps all its records, and treats them like those of a corrupt log: it refetches the multi-master
 * partitions, and starts the strong ones with a damaged journal. It has also forgotten its votes, so it abstains until
 * it knows the latest topology.
 */
export class OldCopyRecovery {
  /** Whether this process knows that it started on an old copy. */
  isOldCopy: boolean
  readonly #deps: OldCopyDeps
  /** Whether the stores have yet to record what they must fetch. */
  #isRecovering: boolean
  #hasReadRegister = false
  /** Monotonic time of the first `onTimer` after the detection. */
  #sinceMs: number | undefined
  #hasWaited = false
  /** The topology epoch up to which the multi-master partitions of this node are being refetched. */
  #refetchedEpoch = 0
  /** The journal's LSN after the strong partitions have started, or `undefined` before. */
  #journalLsn: number | undefined

  /** Resumes an interrupted recovery. @throws the store's errors */
  constructor(deps: OldCopyDeps) {
    this.#deps = deps
    this.isOldCopy = this.#isRecovering = deps.store.getMeta(metaName) !== undefined
    this.adopt()
  }

  /** Whether the latest topology must still be read by consensus. */
  get needsTopology(): boolean {
    return this.isOldCopy && !this.#hasReadRegister
  }

  /**
   * Whether this node may vote. If most voters are old copies, no read succeeds without them. They then vote once all
   * other voters have replied, which shows them the latest topology that any voter knows.
   */
  get mayVote(): boolean {
    if (!this.needsTopology || this.#hasWaited) return true
    const { node, self, isConfirmedBy, isGivenUp } = this.#deps
    const { voters, members } = node.topology
    return members.every(
      ({ number, id }) => number === self || !voters.includes(number) || isConfirmedBy(number) || isGivenUp(id),
    )
  }

  /**
   * Handles a peer's evidence that a process with the number `boot` has run on a later state of this disk. `epoch` is
   * that of the peer's topology. Returns whether the copy may continue, if only after a restart.
   */
  onDetected(boot: number, epoch: number, now: Now): boolean {
    const { store, node, self, event, halt } = this.#deps
    if (this.isOldCopy && this.#deps.boot.reaches(boot)) return true
    if (pairOf(node.topology)?.owner === self) {
      // In the peer's newer topology, the cluster may have grown.
      if (epoch <= node.topology.epoch) halt('old-first')
      return false
    }
    if (storeErrorOf(() => store.putMeta(metaName, new Uint8Array(0))) !== undefined) return false
    if (!this.isOldCopy) event('old-copy-detected', { message: `${reason}: it fetches the writes that it has missed` })
    node.unverified.addAll()
    this.#deps.boot.skipPast(boot, now)
    this.isOldCopy = this.#isRecovering = true
    this.adopt()
    if (this.#journalLsn !== undefined) halt('old-copy')
    return true
  }

  /** Refetches the partitions whose replicas have changed, because the copy may lack them entirely. */
  adopt(): void {
    if (!this.#isRecovering) return
    const { node } = this.#deps
    const { claim, changedAt, epoch } = node.topology
    const changed = [...claim.keys()].filter((partition) => (changedAt?.[partition] ?? 1) > this.#refetchedEpoch)
    this.#refetchedEpoch = epoch
    node.repair.refetch(changed, reason)
  }

  onRegisterRead(): void {
    this.#hasReadRegister = true
  }

  /** Call it before the strong partitions start. @throws the store's errors */
  beforeStrongStart(): void {
    if (this.isOldCopy) this.#deps.journal!.markDamaged()
  }

  afterStrongStart(): void {
    this.#journalLsn = this.#deps.journal!.lsn
    if (this.#isRecovering) storeErrorOf(() => this.#deps.journal!.sync())
  }

  /** Ends the recovery once a restart could no longer forget it. */
  onTimer({ monotonicMs }: Now): void {
    if (!this.#isRecovering) return
    this.#sinceMs ??= monotonicMs
    this.#hasWaited = monotonicMs >= this.#sinceMs + abstainMsMax
    if (this.needsTopology) return
    const { store, journal } = this.#deps
    if (journal !== undefined && journal.syncedLsn < (this.#journalLsn ?? Number.POSITIVE_INFINITY)) return
    this.#isRecovering = storeErrorOf(() => store.removeMeta(metaName)) !== undefined
  }
}

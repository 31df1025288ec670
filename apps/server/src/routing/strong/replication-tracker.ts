import { byPartition } from '@caskade/cluster/internal'
import type { LocalMember } from '../member/local-member.js'

/**
 * Asks a leader which followers have each partition's entries up to the given index. Index 0 means the current commit
 * index.
 */
interface ReplicasRequest {
  readonly entries: readonly (readonly [partition: number, number: number])[]
}

/** One result per requested partition, or `null` where the node is not the leader. */
type ReplicasResponse = ({ number: number; followers: number[] } | null)[]

/**
 * Asks a node to fsync its replicated logs. `ticket` is the log sequence number (LSN) up to which they must be durable,
 * and defaults to the end of the logs.
 */
interface SyncRequest {
  readonly ticket?: number
}

interface SyncResponse {
  readonly ticket: number
  readonly isSynced: boolean
}

/** Registers the handlers for the peer requests that `ReplicationTracker` sends. */
export function registerReplicationHandlers({ node, peers }: LocalMember): void {
  peers.handlers
    .set(
      'copies',
      ({ entries }: ReplicasRequest): ReplicasResponse =>
        entries.map(([partition, number]) => node.strong?.copies(partition, number) ?? null),
    )
    .set('sync', ({ ticket: lsn }: SyncRequest) => node.strong?.syncJournals(lsn))
}

/** For one partition, tracks which nodes have the writes whose replication a caller such as WAIT is waiting for. */
interface PartitionProgress {
  /**
   * The log index that a replica must reach to have the writes being waited for, or 0 until the leader has reported
   * that index.
   */
  number: number
  leader: number
  /** The nodes that have the tracked writes, including the leader. */
  readonly holders: Set<number>
}

const syncPollMs = 2

/**
 * Determines which nodes have the acknowledged writes of some partitions, by polling their leaders. `WAIT`, `WAITAOF`
 * and `ClusterEnv.sync` create a tracker and call `update` until `counts` is high enough.
 *
 * The leader's first response fixes the commit index to wait for, so later writes do not prolong the wait.
 */
export class ReplicationTracker {
  readonly #localMember: LocalMember
  readonly #onDisk: boolean
  readonly #progress = new Map<number, PartitionProgress>()
  /** Set this to stop polling once the caller no longer waits for replication. */
  isEnded = false

  /**
   * `written` lists the partitions to track. With `onDisk`, a node counts only once it has fsynced the writes, which
   * the tracker requests.
   */
  constructor(localMember: LocalMember, written: Iterable<number>, onDisk: boolean) {
    this.#localMember = localMember
    this.#onDisk = onDisk
    for (const partition of written) this.#progress.set(partition, { number: 0, leader: 0, holders: new Set() })
  }

  /**
   * The replication counts of the tracked writes. `leaders` is 1 if every partition's leader has the writes, otherwise
   * 0. `others` is the lowest number of followers that have them in any partition.
   */
  get counts(): [leaders: number, others: number] {
    const all = [...this.#progress.values()]
    const others = all.map(({ leader, holders }) => holders.size - Number(holders.has(leader)))
    return [Number(all.every(({ leader, holders }) => holders.has(leader))), Math.min(...others)]
  }

  /** Whether all replicas have the writes, so that the counts cannot rise further. */
  get areComplete(): boolean {
    return [...this.#progress.keys()].every((partition) => this.isComplete(partition))
  }

  isComplete(partition: number): boolean {
    return (
      this.#configOf(partition)?.owners.every((replica) => this.#progress.get(partition)!.holders.has(replica)) === true
    )
  }

  #configOf(partition: number) {
    return this.#localMember.node.topology?.rows[partition]?.at(-1)
  }

  /** Polls the leader of each incomplete partition once. */
  async update(): Promise<void> {
    const incomplete = [...this.#progress.keys()].filter((partition) => !this.isComplete(partition))
    const byLeader = byPartition(incomplete, (partition) => this.#configOf(partition)?.leader ?? 0)
    await Promise.all(Array.from(byLeader, ([leader, partitions]) => this.#pollLeader(leader, partitions)))
  }

  async #pollLeader(leader: number, partitions: readonly number[]): Promise<void> {
    const entries = partitions.map((partition) => [partition, this.#progress.get(partition)!.number])
    const response = await this.#call<ReplicasResponse>(leader, 'copies', { entries })
    const found = new Map<number, Set<PartitionProgress>>()
    for (const [i, replicas] of response?.entries() ?? []) {
      if (replicas === null) continue
      const progress = Object.assign(this.#progress.get(partitions[i]!)!, { leader, number: replicas.number })
      for (const node of [leader, ...replicas.followers])
        if (!progress.holders.has(node))
          found.set(node, (found.get(node) ?? new Set<PartitionProgress>()).add(progress))
    }
    await Promise.all(
      Array.from(found, async ([node, all]) => {
        if (!this.#onDisk || (await this.#sync(node))) for (const { holders } of all) holders.add(node)
      }),
    )
  }

  /**
   * Asks a node to fsync its journals, and waits for the fsync. Returns false if the node does not respond or the
   * tracker has ended.
   */
  async #sync(node: number): Promise<boolean> {
    let response = await this.#call<SyncResponse>(node, 'sync', {})
    while (response?.isSynced === false && !this.isEnded) {
      await this.#localMember.runtime.sleep(syncPollMs)
      response = await this.#call<SyncResponse>(node, 'sync', { ticket: response.ticket })
    }
    return response?.isSynced === true
  }

  async #call<Result>(node: number, about: string, request: object): Promise<Result | undefined> {
    const localMember = this.#localMember
    if (node === localMember.node.strong?.self)
      return localMember.peers.handlers.get(about)!(request as never) as Result
    return localMember.peers.callNode<Result>(node, { about, ...request })
  }
}

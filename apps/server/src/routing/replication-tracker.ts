import { byPartition } from '@caskade/cluster/internal'
import type { Partitions } from './partitions.js'

/** Asks a leader which other owners have the entries of partitions up to a number. 0: all that are committed now. */
interface ReplicasRequest {
  readonly entries: readonly (readonly [partition: number, number: number])[]
}

/** For each partition. `null`: the node does not lead it. */
type ReplicasResponse = ({ number: number; followers: number[] } | null)[]

/** Asks a node to sync its journals up to a ticket. Absent: all that they have now. */
interface SyncRequest {
  readonly ticket?: number
}

interface SyncResponse {
  readonly ticket: number
  readonly isSynced: boolean
}

/** From now on this node answers both questions. */
export function registerReplicationHandlers({ node, requestHandlers }: Partitions): void {
  requestHandlers
    .set(
      'copies',
      ({ entries }: ReplicasRequest): ReplicasResponse =>
        entries.map(([partition, number]) => node.strong?.copies(partition, number) ?? null),
    )
    .set('sync', ({ ticket: lsn }: SyncRequest) => node.strong?.syncJournals(lsn))
}

/** What is known of the writes to a partition. */
interface PartitionProgress {
  /** They are in the entries up to this one. 0: not known yet. */
  number: number
  leader: number
  /** The nodes that have them, the leader included. */
  readonly holders: Set<number>
}

const syncPollMs = 2

/** Finds out which nodes have the writes that were answered in some partitions. */
export class ReplicationTracker {
  readonly #partitions: Partitions
  readonly #onDisk: boolean
  readonly #progress = new Map<number, PartitionProgress>()
  /** Set it when nobody waits for the counts any more. */
  isEnded = false

  /** `onDisk`: a node counts only when it has synced them. It is asked to. */
  constructor(partitions: Partitions, written: Iterable<number>, onDisk: boolean) {
    this.#partitions = partitions
    this.#onDisk = onDisk
    for (const partition of written) this.#progress.set(partition, { number: 0, leader: 0, holders: new Set() })
  }

  /** 1 if the leaders of all partitions have them, and how many other nodes have them in every partition. */
  get counts(): [leaders: number, others: number] {
    const all = [...this.#progress.values()]
    const others = all.map(({ leader, holders }) => holders.size - Number(holders.has(leader)))
    return [Number(all.every(({ leader, holders }) => holders.has(leader))), Math.min(...others)]
  }

  /** All owners have them, so the counts cannot rise. */
  get areComplete(): boolean {
    return [...this.#progress.keys()].every((partition) => this.isComplete(partition))
  }

  isComplete(partition: number): boolean {
    return (
      this.#configOf(partition)?.owners.every((replica) => this.#progress.get(partition)!.holders.has(replica)) === true
    )
  }

  #configOf(partition: number) {
    return this.#partitions.node.topology?.rows[partition]?.at(-1)
  }

  /** Asks the leaders once. */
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

  /** Whether the node has synced all that it had before. */
  async #sync(node: number): Promise<boolean> {
    let response = await this.#call<SyncResponse>(node, 'sync', {})
    while (response?.isSynced === false && !this.isEnded) {
      await this.#partitions.runtime.sleep(syncPollMs)
      response = await this.#call<SyncResponse>(node, 'sync', { ticket: response.ticket })
    }
    return response?.isSynced === true
  }

  async #call<Result>(node: number, about: string, request: object): Promise<Result | undefined> {
    const partitions = this.#partitions
    if (node === partitions.node.strong?.self) return partitions.requestHandlers.get(about)!(request as never) as Result
    return partitions.callNode<Result>(node, { about, ...request })
  }
}

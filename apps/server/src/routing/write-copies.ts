import { byPartition } from '@caskade/cluster/internal'
import type { Partitions } from './partitions.js'

/** Asks a leader which other owners have the entries of partitions up to a number. 0: all that are committed now. */
interface CopiesQuestion {
  readonly entries: readonly (readonly [partition: number, number: number])[]
}

/** For each partition. `null`: the node does not lead it. */
type CopiesAnswer = ({ number: number; followers: number[] } | null)[]

/** Asks a node to sync its journals up to a ticket. Absent: all that they have now. */
interface SyncQuestion {
  readonly ticket?: number
}

interface SyncAnswer {
  readonly ticket: number
  readonly isSynced: boolean
}

/** From now on this node answers both questions. */
export function answerAboutCopies({ node, topics }: Partitions): void {
  topics
    .set(
      'copies',
      ({ entries }: CopiesQuestion): CopiesAnswer =>
        entries.map(([partition, number]) => node.strong?.copies(partition, number) ?? null),
    )
    .set('sync', ({ ticket: lsn }: SyncQuestion) => node.strong?.syncJournals(lsn))
}

/** What is known of the writes to a partition. */
interface Progress {
  /** They are in the entries up to this one. 0: not known yet. */
  number: number
  leader: number
  /** The nodes that have them, the leader included. */
  readonly holders: Set<number>
}

const syncPollMs = 2

/** Finds out which nodes have the writes that were answered in some partitions. */
export class WriteCopies {
  readonly #partitions: Partitions
  readonly #onDisk: boolean
  readonly #progress = new Map<number, Progress>()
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
    return this.#rowOf(partition)?.owners.every((owner) => this.#progress.get(partition)!.holders.has(owner)) === true
  }

  #rowOf(partition: number) {
    return this.#partitions.node.topology?.rows[partition]?.at(-1)
  }

  /** Asks the leaders once. */
  async update(): Promise<void> {
    const open = [...this.#progress.keys()].filter((partition) => !this.isComplete(partition))
    const led = byPartition(open, (partition) => this.#rowOf(partition)?.leader ?? 0)
    await Promise.all(Array.from(led, ([leader, partitions]) => this.#askLeader(leader, partitions)))
  }

  async #askLeader(leader: number, partitions: readonly number[]): Promise<void> {
    const entries = partitions.map((partition) => [partition, this.#progress.get(partition)!.number])
    const answer = await this.#ask<CopiesAnswer>(leader, 'copies', { entries })
    const found = new Map<number, Set<Progress>>()
    for (const [i, copies] of answer?.entries() ?? []) {
      if (copies === null) continue
      const progress = Object.assign(this.#progress.get(partitions[i]!)!, { leader, number: copies.number })
      for (const node of [leader, ...copies.followers])
        if (!progress.holders.has(node)) found.set(node, (found.get(node) ?? new Set<Progress>()).add(progress))
    }
    await Promise.all(
      Array.from(found, async ([node, all]) => {
        if (!this.#onDisk || (await this.#sync(node))) for (const { holders } of all) holders.add(node)
      }),
    )
  }

  /** Whether the node has synced all that it had before. */
  async #sync(node: number): Promise<boolean> {
    let answer = await this.#ask<SyncAnswer>(node, 'sync', {})
    while (answer?.isSynced === false && !this.isEnded) {
      await this.#partitions.runtime.sleep(syncPollMs)
      answer = await this.#ask<SyncAnswer>(node, 'sync', { ticket: answer.ticket })
    }
    return answer?.isSynced === true
  }

  async #ask<Answer>(node: number, about: string, question: object): Promise<Answer | undefined> {
    const partitions = this.#partitions
    if (node === partitions.node.strong?.self) return partitions.topics.get(about)!(question as never) as Answer
    return partitions.askNode<Answer>(node, { about, ...question })
  }
}

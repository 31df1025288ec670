import { type CatchUpRequest, type CatchUpResponse, CopyCount, type PartitionWrites } from '@caskade/cluster/internal'
import type { LocalMember } from '../member/local-member.js'
import type { BucketWrites } from './bucket-writes.js'

const about = 'catch-up'
/** An update waits this long for its responses. Later ones count at the next, so a stalled replica delays nothing. */
const responseWaitMs = 5

/** Registers the handler for the peer requests that `CopyTracker` sends. */
export function registerCatchUpHandler(localMember: LocalMember): void {
  const { peers, runtime } = localMember
  const startedAtMs = runtime.nowMs()
  peers.handlers.set(about, (request: CatchUpRequest) => {
    const { node } = localMember
    return node?.pollCatchUp(request, runtime.nowMs() - startedAtMs, () => node.syncState())
  })
}

/**
 * Polls the replicas of a connection's multi-master writes for `WAIT` and `WAITAOF`, as `ReplicationTracker` polls the
 * leaders of strong ones. There is no leader here, so the first copy takes its place in the counts.
 */
export class CopyTracker {
  readonly #localMember: LocalMember
  readonly #writes: BucketWrites
  readonly #written: readonly PartitionWrites[]
  readonly #onDisk: boolean
  readonly #copies: CopyCount
  /** The members whose responses are outstanding. */
  readonly #asked = new Set<number>()

  constructor(localMember: LocalMember, writes: BucketWrites, onDisk: boolean) {
    this.#localMember = localMember
    this.#writes = writes
    this.#written = writes.list(onDisk)
    this.#onDisk = onDisk
    this.#copies = new CopyCount(this.#written, onDisk, localMember.node.lostReplicas!)
  }

  get counts(): [first: number, others: number] {
    const count = this.#copies.count(this.#localMember.node.routes!)
    return count === 0 ? [0, 0] : [1, count - 1]
  }

  /** Whether all replicas have the writes, so that the counts cannot rise further. */
  get areComplete(): boolean {
    return this.#copies.incomplete(this.#localMember.node.routes!).length === 0
  }

  /** Polls each replica that has answered its last poll. */
  async update(): Promise<void> {
    const { node, peers, runtime } = this.#localMember
    const polls = this.#copies.polls(node.routes!).filter(({ member }) => !this.#asked.has(member))
    const answers = polls.map(async ({ member, request, onResponse }) => {
      this.#asked.add(member)
      const response = await peers.callMember<CatchUpResponse>(member, { about, ...request })
      this.#asked.delete(member)
      if (response !== undefined) onResponse(response, runtime.nowMs())
    })
    await Promise.race([Promise.all(answers), runtime.sleep(responseWaitMs)])
  }

  /** Saves what has been confirmed for the connection's next wait. */
  end(): void {
    const incomplete = new Set(this.#copies.incomplete(this.#localMember.node.routes!))
    this.#writes.confirm(new Set(this.#written).difference(incomplete), this.#onDisk)
  }
}

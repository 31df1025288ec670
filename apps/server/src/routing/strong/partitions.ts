import type { Asker, RunningNode, Transaction } from '@caskade/cluster'
import type { DirectPut, EncodedCommand, HereOutcome, Now, PartitionStore } from '@caskade/cluster/internal'
import type { LocalMember } from '../member/local-member.js'
import { partitionError } from '../request/partition-error.js'
import type { Deadline } from '../request/request-timeouts.js'
import type { LeaderExecutor } from './leader-executor.js'

export interface LeaderResponse {
  readonly reply: Uint8Array
  /** The partition version that the command observed, for the client's session token. */
  readonly version: number
}

/**
 * Adapts a callback-based submission to a promise, which rejects with a `RequestError` if the command gets no reply.
 */
export const responseTo = (submit: (asker: Asker) => void, client = 0): Promise<LeaderResponse> =>
  new Promise((resolve, reject) => {
    submit({
      client,
      answered: (_, outcome, reply, version) =>
        outcome === 'ok' ? resolve({ reply, version }) : reject(partitionError(outcome)),
    })
  })

interface PartitionsDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'isClustered' | 'partitionCount' | 'partitionOf' | 'timeouts' | 'buckets'
  >
  readonly leader: Pick<LeaderExecutor, 'enterCommand'>
}

/**
 * Submits commands to the leaders of the strong partitions, and runs transactions across them. A command without a
 * `deadline` gets that of a request that arrives now.
 */
export class Partitions {
  /**
   * Whether transactions also fetch the records that they only overwrite. The keyspace event `new` requires this,
   * because it depends on whether the key existed.
   */
  fetchesAllKeys = false
  readonly #localMember: PartitionsDeps['localMember']
  readonly #leader: PartitionsDeps['leader']

  constructor({ localMember, leader }: PartitionsDeps) {
    this.#localMember = localMember
    this.#leader = leader
  }

  /** The cluster node, which replicates the partitions. */
  get node(): RunningNode {
    return this.#localMember.node
  }

  /** False while this node is standalone. Commands then use its store directly, and must not be submitted. */
  get isClustered(): boolean {
    return this.#localMember.isClustered
  }

  get count(): number {
    return this.#localMember.partitionCount
  }

  /** Returns the partition to which the commands on a key must be submitted. */
  of(key: Uint8Array, start: number, end: number): number {
    return this.#localMember.partitionOf(key, start, end)
  }

  submit(
    asker: Asker,
    replySlot: number,
    partition: number,
    command: Uint8Array,
    writes: boolean,
    deadline: Deadline = this.#localMember.timeouts.deadline(),
  ): void {
    this.#localMember.node.submit(asker, replySlot, partition, command, writes, deadline.timeoutMsFor(partition))
  }

  /**
   * Like `submit`, but avoids allocations. The command's bytes must not change until it is answered. See
   * `StrongPartitions.pass`.
   */
  forward(
    asker: Asker,
    replySlot: number,
    partition: number,
    command: EncodedCommand,
    writes: boolean,
    deadline: Deadline,
  ): void {
    this.#localMember.node.pass(asker, replySlot, partition, command, writes, deadline.timeoutMsFor(partition))
  }

  /**
   * Begins a command directly on this leader and returns its store, or `undefined` if the command must be submitted
   * instead. `now` must be read after the command has arrived. See `StrongPartitions.beginHere`.
   */
  beginHere(partition: number, now: Now, deadline: Deadline): PartitionStore | undefined {
    const partitionStore = deadline.isOverdue ? undefined : this.#localMember.node.strong?.beginHere(partition, now)
    return partitionStore && this.#leader.enterCommand(partitionStore)
  }

  /** Finishes a command that was begun with `beginHere`. See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, deadline: Deadline): HereOutcome {
    return this.#localMember.node.endHere(asker, replySlot, command, writes, deadline.timeoutMs)
  }

  /** Writes a put straight into its entry, if this node leads the partition. See `StrongPartitions.putHere`. */
  putHere(
    asker: Asker,
    replySlot: number,
    partition: number,
    put: DirectPut,
    now: Now,
    deadline: Deadline,
  ): HereOutcome {
    const { node } = this.#localMember
    if (deadline.isOverdue || node.strong?.isLeader(partition) !== true) return 'submit'
    // A bucket may refuse the key, or give it a default TTL.
    if (this.#localMember.buckets?.of(put.bytes, put.keyStart, put.keyEnd) !== undefined) return 'submit'
    return node.putHere(asker, replySlot, partition, put, now, deadline.timeoutMs)
  }

  /** Like `submit`, but returns a promise, which rejects with a `RequestError` if the command gets no reply. */
  execute(partition: number, command: Uint8Array, writes: boolean, deadline?: Deadline): Promise<LeaderResponse> {
    return responseTo((asker) => this.submit(asker, 0, partition, command, writes, deadline))
  }

  /**
   * Submits one command per partition, and calls `onReply` with each reply. `onReply` must not submit commands.
   *
   * The promise settles only when all commands have ended, so that no command can start after a failure was reported.
   * If any command's outcome is unknown, the promise rejects with `CASKADE_UNCERTAIN`, because any other error would
   * wrongly tell the caller that nothing was written.
   */
  executeEach(
    commands: ReadonlyMap<number, Uint8Array>,
    writes: boolean,
    onReply: (partition: number, reply: Uint8Array, version: number) => void,
    deadline: Deadline = this.#localMember.timeouts.deadline(),
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      let pendingCount = commands.size
      let error: unknown
      let isUncertain = false
      const asker: Asker = {
        answered(partition, outcome, reply, version) {
          try {
            if (outcome === 'ok') onReply(partition, reply, version)
            else if (outcome === 'uncertain') isUncertain = true
            else error ??= partitionError(outcome)
          } catch (thrown) {
            error ??= thrown
          }
          if (--pendingCount > 0) return
          if (isUncertain) reject(partitionError('uncertain'))
          else if (error !== undefined) reject(error)
          else resolve()
        },
      }
      if (pendingCount === 0) resolve()
      for (const [partition, command] of commands) this.submit(asker, partition, partition, command, writes, deadline)
    })
  }

  /** Submits a command whose keys may span partitions, as an atomic distributed transaction. */
  submitTransaction(
    transaction: Omit<Transaction, 'deadlineMs'>,
    deadline: Deadline = this.#localMember.timeouts.deadline(),
  ): void {
    const keys = this.fetchesAllKeys ? transaction.keys.map(({ key }) => ({ key, isRead: true })) : transaction.keys
    const isRefused = deadline.isOverdue && keys.some(({ key }) => deadline.refuses(key))
    this.#localMember.node.transact({ ...transaction, keys }, isRefused ? 0 : deadline.timeoutMs)
  }

  /**
   * Like `submitTransaction`, but returns a promise, which rejects with a `RequestError` if the transaction gets no
   * reply. `client` is the id of the Redis connection, if the leader must know it.
   */
  transact(
    transaction: Omit<Transaction, 'asker' | 'place' | 'deadlineMs'>,
    client?: number,
    deadline?: Deadline,
  ): Promise<LeaderResponse> {
    return responseTo((asker) => this.submitTransaction({ ...transaction, asker, place: 0 }, deadline), client)
  }
}

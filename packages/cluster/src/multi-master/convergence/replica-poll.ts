import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type Reply, requesterKind } from '../../wire/replication-messages.js'
import { decodeRecord } from '../record/record-format.js'
import type { Messenger } from '../replication/messenger.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { type PendingRequest, RequestTable } from '../replication/request-table.js'
import { type Route, readReplicas } from '../replication/route.js'
import type { ReplicaResponse } from './removal-policy.js'

const resendMs = 500
const timeoutMs = 3000

export interface PollResult {
  readonly responses: ReplicaResponse[]
  /** Replicas that cannot read the key, or are recovering the partition from corruption. */
  readonly incomplete: MemberNumber[]
}

interface PendingPoll extends PendingRequest, PollResult {
  readonly awaited: Set<MemberNumber>
  readonly done: (result: PollResult | undefined) => void
}

/** Returns the replicas that serve reads, except `self`. */
export const otherReplicas = (route: Route, self: MemberNumber): MemberNumber[] =>
  readReplicas(route).filter((member) => member !== self)

/**
 * Reads one key from all other live replicas, to check whether a local value was deleted. Unlike a client's read, it
 * does no merge or read repair.
 */
export class ReplicaPoll {
  readonly table: RequestTable<PendingPoll>
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger

  /** `random` is a number in [0, 1) that seeds the request ids. */
  constructor(deps: MultiMasterDeps, messenger: Messenger, random: number) {
    this.table = new RequestTable(random)
    this.#deps = deps
    this.#messenger = messenger
  }

  /**
   * Starts a poll for one key. `done` receives `undefined` if a live replica times out or rejects the request, or if
   * the replica set has changed.
   */
  start(route: Route, key: Uint8Array, { monotonicMs }: Now, done: PendingPoll['done']): void {
    const { partition, replicaEpoch } = route
    const awaited = new Set(otherReplicas(route, this.#deps.self).filter((member) => isAlive(this.#deps, member)))
    const times = { wakeAtMs: monotonicMs, deadlineMs: monotonicMs + timeoutMs }
    const poll = {
      requester: requesterKind.repair,
      id: -1,
      replicaEpoch,
      partition,
      key,
      ...times,
      awaited,
      responses: [],
      incomplete: [],
      done,
    }
    this.table.add(poll)
    if (awaited.size === 0) this.#end(poll, true)
    else this.#send(poll, monotonicMs)
  }

  onReply(member: MemberNumber, { id, status, record, repairedMs }: Reply): void {
    const poll = this.table.pending.get(id)
    if (poll === undefined || !poll.awaited.delete(member)) return
    const provenMs = this.#deps.handshake.provenMs(member, repairedMs)
    if (status === replyStatus.ok)
      poll.responses.push({ member, record, state: record && decodeRecord(record), repairedMs: provenMs })
    else if (status === replyStatus.damaged) poll.incomplete.push(member)
    const isRefused = status !== replyStatus.ok && status !== replyStatus.damaged
    if (isRefused || poll.awaited.size === 0) this.#end(poll, !isRefused)
  }

  onTimer({ monotonicMs }: Now): void {
    if (monotonicMs < this.table.wakeAtMs) return
    for (const poll of this.table.due(monotonicMs))
      if (monotonicMs >= poll.deadlineMs) this.#end(poll, false)
      else this.#send(poll, monotonicMs)
  }

  #send(poll: PendingPoll, nowMs: number): void {
    for (const member of poll.awaited) this.#messenger.get(member, poll)
    this.table.wakeAt(poll, nowMs + resendMs)
  }

  #end(poll: PendingPoll, isComplete: boolean): void {
    this.table.remove(poll)
    poll.done(isComplete && poll.replicaEpoch === this.#deps.routes.replicaEpochOf(poll.partition) ? poll : undefined)
  }
}

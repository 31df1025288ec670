import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorOf } from '../../store/store-error.js'
import { fixedBytesMax, type Reply, requesterKind } from '../../wire/replication-messages.js'
import type { Hint, HintStore } from './hint-store.js'
import { transferMsOf } from './long-records.js'
import type { Messenger } from './messenger.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { suspicion } from './peers.js'
import { replyStatus } from './reply-status.js'
import { type PendingRequest, RequestTable } from './request-table.js'
import { bitOf, type Route } from './route.js'
import { bucketOfKey } from './stored-key.js'

const intervalMs = 100
/** Maximum number of unacknowledged hints in flight. */
const windowMax = 512
/** Hints are read in small pages, because each may be large. */
const pageSizeMax = 16
/** Timeout after which an unacknowledged hint is resent. */
const ackTimeoutMs = 2000

/**
 * The delivery side of hinted handoff: sends the hints in `HintStore` to their targets once those are responsive again.
 * `MultiMasterNode` drives it, and one byte rate limit covers all targets.
 *
 * A hint is removed after its receiver has acknowledged it, which means that the record is durable there. Replay is
 * idempotent, so unacknowledged hints are simply resent.
 */
export class HintReplay {
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #hints: HintStore
  readonly #sent: RequestTable<Hint & PendingRequest>
  /** For each destination member, the name of the last hint that the replay has scanned. */
  readonly #cursors = new Map<MemberNumber, string>()
  #bytesLeft = 0

  constructor(deps: MultiMasterDeps, messenger: Messenger, hints: HintStore) {
    this.#deps = deps
    this.#messenger = messenger
    this.#hints = hints
    this.#sent = new RequestTable(deps.random())
  }

  onTimer(now: Now): void {
    const nextMs = now.monotonicMs + intervalMs
    this.wakeAtMs = this.#hints.targets.size === 0 ? Number.POSITIVE_INFINITY : Math.min(this.wakeAtMs, nextMs)
    if (now.monotonicMs < this.wakeAtMs) return
    const { config, peers, routes, store } = this.#deps
    const targets = [...this.#hints.targets.keys()].filter(
      (target) =>
        peers.of(target) === undefined ||
        peers.suspicionOf(target) === suspicion.none ||
        routes.member(target)!.state === 'out',
    )
    if (targets.length > 0 && store.prepareScan?.() === false) return
    this.wakeAtMs = nextMs
    const perInterval = (config.hintReplayBytesPerSecond * intervalMs) / 1000
    // The rate limit's byte allowance may become negative: a hint larger than the allowance of one interval delays the
    // next hints.
    this.#bytesLeft = Math.min(perInterval, this.#bytesLeft + perInterval)
    for (const sent of this.#sent.due(now.monotonicMs)) this.#sent.remove(sent)
    const inFlight = new Set(this.#sent.pending.values().map(({ name }) => name))
    for (const target of targets) storeErrorOf(() => this.#replay(target, inFlight, now))
  }

  #replay(target: MemberNumber, inFlight: ReadonlySet<string>, now: Now): void {
    const pageSize = Math.min(pageSizeMax, this.#deps.config.pageRecordsMax)
    // A page may hold many megabytes, so it is read only if a hint can be sent.
    for (let read = 0; read < windowMax && this.#bytesLeft > 0; read += pageSize) {
      const page = this.#hints.page(target, this.#cursors.get(target), pageSize)
      for (const hint of page) {
        if (this.#bytesLeft <= 0 || this.#sent.pending.size >= windowMax) return
        this.#cursors.set(target, hint.name)
        if (!inFlight.has(hint.name)) this.#send(hint, now)
      }
      if (page.length < pageSize) {
        this.#cursors.delete(target)
        return
      }
    }
  }

  #send(hint: Hint, now: Now): void {
    const { routes, self, local, peers, handshake } = this.#deps
    const { partition, key, record } = hint
    const bucket = routes.bucketByNumber(bucketOfKey(key))
    if (bucket === undefined) {
      this.#hints.remove(hint)
      return
    }
    const route = routes.writeRoute(partition, bucket)
    const to = receiverOf(hint, route)
    this.#bytesLeft -= fixedBytesMax + key.length + record.length
    if (to === self && local.applyRepair(partition, key, record, bucket) === replyStatus.ok) this.#hints.remove(hint)
    if (to === self || to === undefined || peers.suspicionOf(to) === suspicion.dead) return
    // A receiver that has not heard of this node's unfenced writes may acknowledge the hint without storing it.
    if (Number.isFinite(handshake.provenMs(to, Number.POSITIVE_INFINITY))) return
    const deadlineMs = now.monotonicMs + ackTimeoutMs + transferMsOf(record)
    const sent = {
      ...hint,
      requester: requesterKind.hints,
      id: -1,
      replicaEpoch: route.replicaEpoch,
      wakeAtMs: deadlineMs,
      deadlineMs,
    }
    this.#sent.add(sent)
    if (!this.#messenger.replicate(to, sent, record)) this.#sent.remove(sent)
  }

  onReply({ id, status }: Reply): void {
    const sent = this.#sent.pending.get(id)
    if (sent === undefined) return
    this.#sent.remove(sent)
    if (status === replyStatus.ok) storeErrorOf(() => this.#hints.remove(sent))
  }
}

/**
 * Returns the member to deliver a hint to, or `undefined` to wait. A hint may be the last copy of a write at the
 * consistency level `eventual`, so it must reach a member that will remain a replica. If its `target` will not, the
 * hint waits for any partition move to finish, and then goes to the partition's first replica.
 */
function receiverOf({ target }: Hint, route: Route): MemberNumber | undefined {
  if (route.retainedSets.every((set) => set & bitOf(route, target))) return target
  return route.writeSets.length === 1 ? route.members[0] : undefined
}

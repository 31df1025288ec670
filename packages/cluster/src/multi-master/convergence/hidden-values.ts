import { invariant } from '@caskade/engine/internal'
import type { Now } from '../../port/now.js'
import type { NamedBytes } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { decodeRecord } from '../record/record-format.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { evaluateValue, hasSeen } from './removal-policy.js'
import { otherReplicas, type ReplicaPoll } from './replica-poll.js'

const hiddenPrefix = 'hidden/'
const pageSizeMax = 64
const checkEveryMs = 1000

/**
 * Quarantines values that are probably resurrected: while this node refetched a corrupt partition, an intact replica
 * confirmed their deletion, but another replica could not respond. `DeletedValueRemover` adds the values, and `Repair`
 * runs the timer that polls the replicas again.
 *
 * The values are kept in the node's metadata, invisible to reads, anti-entropy and partition moves. A value is dropped
 * when all other replicas confirm its deletion, and restored if one replica has it.
 */
export class HiddenValues {
  wakeAtMs = 0
  readonly #deps: MultiMasterDeps
  readonly #poll: ReplicaPoll
  #cursor: string | undefined
  #pollsInFlight = 0

  constructor(deps: MultiMasterDeps, poll: ReplicaPoll) {
    this.#deps = deps
    this.#poll = poll
  }

  /**
   * Stores suspected resurrected values of a key in the node's metadata, hidden from reads, until the other replicas
   * confirm their deletion. `record` must have only those values as siblings.
   *
   * @throws the store's errors
   */
  add(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#deps.store.putMeta(`${hiddenPrefix}${partition}/${key.toHex()}`, record)
    if (this.wakeAtMs === Number.POSITIVE_INFINITY) this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    this.wakeAtMs = now.monotonicMs + checkEveryMs
    if (this.#pollsInFlight > 0) return
    const pageSize = Math.min(pageSizeMax, this.#deps.config.pageRecordsMax)
    storeErrorOf(() => {
      const page = this.#deps.store.scanMeta(hiddenPrefix, this.#cursor, pageSize)
      if (page.length === 0 && this.#cursor === undefined) this.wakeAtMs = Number.POSITIVE_INFINITY
      this.#cursor = page.length < pageSize ? undefined : page.at(-1)!.name
      for (const entry of page) this.#resolve(entry, now)
    })
  }

  #resolve({ name, bytes }: NamedBytes, now: Now): void {
    const { routes, self, store, local } = this.#deps
    const [, number, hex] = name.split('/')
    const [partition, key] = [Number(number), Buffer.from(hex!, 'hex')]
    const bucket = routes.bucketByNumber(bucketOfKey(key))
    const route = bucket && routes.route(partition, bucket.n)
    if (!route?.members.includes(self)) {
      store.removeMeta(name)
      return
    }
    const others = otherReplicas(route, self)
    if (!others.every((member) => isAlive(this.#deps, member))) return
    this.#pollsInFlight++
    this.#poll.start(route, key, now, (result) => {
      invariant(this.#pollsInFlight > 0, 'a poll for a hidden value must end only once')
      this.#pollsInFlight--
      const responses = result?.responses ?? []
      const isResolved = decodeRecord(bytes).siblings.every((value) => {
        const holder = responses.find((response) => hasSeen(response, value))
        if (holder === undefined) return evaluateValue(value, responses, others.length, false) === 'deleted'
        return local.mergeAndStore(partition, key, holder.record!, bucket!) === replyStatus.ok
      })
      if (isResolved && storeErrorOf(() => store.removeMeta(name)) === undefined && this.#pollsInFlight === 0)
        this.wakeAtMs = 0
    })
  }
}

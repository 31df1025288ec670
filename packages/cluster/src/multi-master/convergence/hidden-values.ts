import type { Now } from '../../port/now.js'
import type { NamedBytes } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { decodeRecord } from '../record/record-format.js'
import { replyStatus } from '../replication/reply-status.js'
import { isAlive, type SharedParts } from '../replication/shared-parts.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { hasSeen, judgeValue } from './removal-policy.js'
import { otherReplicas, type ReplicaPoll } from './replica-poll.js'

const hiddenPrefix = 'hidden/'
const pageSize = 64
const lookEveryMs = 1000

/**
 * Values whose deletion an intact replica has confirmed during a refetch, while another replica could not answer. They
 * wait in the node's metadata, where no read, pull or move finds them. A value is removed when all other replicas confirm
 * its deletion, and restored if one has it.
 */
export class HiddenValues {
  wakeAtMs = 0
  readonly #parts: SharedParts
  readonly #poll: ReplicaPoll
  #after: string | undefined
  #polls = 0

  constructor(parts: SharedParts, poll: ReplicaPoll) {
    this.#parts = parts
    this.#poll = poll
  }

  /** `record` has only the hidden values as siblings. @throws the store's errors */
  add(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#parts.store.putMeta(`${hiddenPrefix}${partition}/${Buffer.from(key).toString('hex')}`, record)
    if (this.wakeAtMs === Number.POSITIVE_INFINITY) this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    this.wakeAtMs = now.monotonicMs + lookEveryMs
    if (this.#polls > 0) return
    storeErrorOf(() => {
      const page = this.#parts.store.scanMeta(hiddenPrefix, this.#after, pageSize)
      if (page.length === 0 && this.#after === undefined) this.wakeAtMs = Number.POSITIVE_INFINITY
      this.#after = page.length < pageSize ? undefined : page.at(-1)!.name
      for (const entry of page) this.#settle(entry, now)
    })
  }

  #settle({ name, bytes }: NamedBytes, now: Now): void {
    const { routes, self, store, local } = this.#parts
    const [, number, hex] = name.split('/')
    const [partition, key] = [Number(number), Buffer.from(hex!, 'hex')]
    const bucket = routes.bucketNumbered(bucketOfKey(key))
    const route = bucket && routes.route(partition, bucket.n)
    if (!route?.members.includes(self)) {
      store.removeMeta(name)
      return
    }
    const others = otherReplicas(route, self)
    if (!others.every((member) => isAlive(this.#parts, member))) return
    this.#polls++
    this.#poll.ask(route, key, now, (result) => {
      this.#polls--
      const answers = result?.answers ?? []
      const isSettled = decodeRecord(bytes).siblings.every((value) => {
        const holder = answers.find((answer) => hasSeen(answer, value))
        if (holder === undefined) return judgeValue(value, answers, others.length, false) === 'deleted'
        return local.fill(partition, key, holder.record!, bucket!) === replyStatus.ok
      })
      if (isSettled && storeErrorOf(() => store.removeMeta(name)) === undefined && this.#polls === 0) this.wakeAtMs = 0
    })
  }
}

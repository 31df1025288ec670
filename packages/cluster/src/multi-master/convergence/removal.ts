import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { emptyVector, joinVectors, withDot } from '../causality/version-vector.js'
import { isVisible } from '../record/read-record.js'
import { decodeRecord, encodeRecord } from '../record/record-format.js'
import type { RecordState } from '../record/record-state.js'
import { replyStatus } from '../replication/reply-status.js'
import type { Route } from '../replication/route.js'
import type { SharedParts } from '../replication/shared-parts.js'
import type { HiddenValues } from './hidden-values.js'
import { confirmsDeletion, hasSeen, judgeValue, type ReplicaAnswer, type ValueVerdict } from './removal-policy.js'
import { otherReplicas, type ReplicaPoll } from './replica-poll.js'

const namedKeysMax = 10

/** What one pull from several owners has found. */
export class PullFindings {
  /** Owners that were refetching the partition themselves. */
  readonly incomplete = new Set<MemberNumber>()
  /** Number of keys of which a deleted value was removed or hidden. */
  removed = 0
  /** Number of keys with a value that stays, although some replicas confirm its deletion. */
  undecided = 0
  /** The first stored keys of both kinds. */
  readonly keys: Uint8Array[] = []

  count(kind: 'removed' | 'undecided', key: Uint8Array): void {
    this[kind]++
    if (this.keys.length < namedKeysMax) this.keys.push(key)
  }
}

export interface RemovalJob {
  readonly partition: number
  readonly bucket: Bucket
  /** The owner whose records were compared with the own ones. */
  readonly source: MemberNumber
  /** Values with the verdict `unconfirmed` go to `HiddenValues`. Otherwise they stay. */
  readonly hides: boolean
  readonly findings: PullFindings
}

/**
 * Removes deleted values that have reappeared on this node, because it lost a tombstone that the other owners have
 * already collected (docs/cluster/repair.md#removing-deleted-values).
 */
export class Removal {
  readonly #parts: SharedParts
  readonly #poll: ReplicaPoll
  readonly #hidden: HiddenValues

  constructor(parts: SharedParts, poll: ReplicaPoll, hidden: HiddenValues) {
    this.#parts = parts
    this.#poll = poll
    this.#hidden = hidden
  }

  /** Asks the other replicas about at least one key. Calls `done` once, with whether all were judged. */
  check(job: RemovalJob, keys: readonly Uint8Array[], now: Now, done: (isComplete: boolean) => void): void {
    const route = this.#parts.routes.route(job.partition, job.bucket.n)
    let [left, isComplete] = [keys.length, true]
    for (const key of keys)
      this.#poll.ask(route, key, now, (result) => {
        for (const member of result?.incomplete ?? []) job.findings.incomplete.add(member)
        const error = storeErrorOf(() => {
          if (result === undefined || !this.#judge(job, route, key, result.answers)) isComplete = false
        })
        isComplete &&= error === undefined
        if (--left === 0) done(isComplete)
      })
  }

  /** Returns false if the store has refused a write. @throws the store's errors */
  #judge(job: RemovalJob, route: Route, key: Uint8Array, answers: readonly ReplicaAnswer[]): boolean {
    const { store, local, self } = this.#parts
    const { partition, bucket, findings } = job
    const stored = store.get(partition, key)
    if (stored === undefined) return true
    // A replica that has replaced a value has seen it, and a merge removes it.
    for (const answer of answers) {
      const replaces = decodeRecord(stored).siblings.some((value) => hasReplaced(answer, value))
      if (replaces && local.fill(partition, key, answer.record!, bucket) !== replyStatus.ok) return false
    }
    const record = store.get(partition, key)!
    const state = decodeRecord(record)
    const others = otherReplicas(route, self)
    const isTarget = !(route.readSets[0]! & (1 << route.members.indexOf(self)))
    const repairedMs = Math.max(0, ...answers.map((answer) => answer.repairedMs))
    // Tombstones and expired values are left to the tombstone collection.
    const values = state.siblings.filter((value) => isVisible(value, repairedMs))
    const judged = (verdict: ValueVerdict) =>
      values.filter((value) => judgeValue(value, answers, others.length, isTarget) === verdict)
    const hidden = job.hides ? judged('unconfirmed') : []
    const gone = [...judged('deleted'), ...hidden]
    if (gone.length === 0) {
      const confirmers = answers.filter((answer) => values.some((value) => confirmsDeletion(answer, value)))
      // The comparison with each of them finds the key. It counts once.
      if (Math.min(...confirmers.map(({ member }) => member)) === job.source) findings.count('undecided', key)
      return true
    }
    if (hidden.length > 0) this.#hidden.add(partition, key, encodeRecord({ history: state.history, siblings: hidden }))
    const siblings = state.siblings.filter((value) => !gone.includes(value))
    const history = hidden.length > 0 ? historyOf(siblings, answers) : state.history
    if (siblings.length === 0) local.forget(partition, key, record)
    else if (local.put(partition, key, record, encodeRecord({ history, siblings })) !== replyStatus.ok) return false
    findings.count('removed', key)
    return true
  }
}

type Siblings = RecordState['siblings']

const hasReplaced = (answer: ReplicaAnswer, value: Siblings[number]): boolean =>
  hasSeen(answer, value) &&
  !answer.state!.siblings.some(({ actor, counter }) => actor === value.actor && counter === value.counter)

/** A history without the hidden values. With them, a merge would also remove them from a replica that has them. */
function historyOf(siblings: Siblings, answers: readonly ReplicaAnswer[]): RecordState['history'] {
  const isContained = ({ state }: ReplicaAnswer): boolean =>
    state?.siblings.every(({ actor, counter }) =>
      siblings.some((each) => each.actor === actor && each.counter === counter),
    ) === true
  const known = answers.filter(isContained).reduce((all, { state }) => joinVectors(all, state!.history), emptyVector)
  return siblings.reduce((all, { actor, counter }) => withDot(all, actor, counter), known)
}

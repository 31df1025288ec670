import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { emptyVector, joinVectors, withDot } from '../causality/version-vector.js'
import { isVisible } from '../record/read-record.js'
import { decodeRecord, encodeRecord } from '../record/record-format.js'
import type { RecordState } from '../record/record-state.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import type { Route } from '../replication/route.js'
import type { HiddenValues } from './hidden-values.js'
import { confirmsDeletion, evaluateValue, hasSeen, type ReplicaResponse, type ValueVerdict } from './removal-policy.js'
import { otherReplicas, type ReplicaPoll } from './replica-poll.js'

const namedKeysMax = 10

/** Collects the results of the search for resurrected values during one anti-entropy pull from several replicas. */
export class PullFindings {
  /** Replicas that were themselves recovering the partition from corruption. */
  readonly incomplete = new Set<MemberNumber>()
  /** Replicas that may have forgotten acknowledged writes. */
  readonly unverified = new Set<MemberNumber>()
  /** Number of keys in which a resurrected value was removed or quarantined. */
  removed = 0
  /** Number of keys with a value that was kept, although some replicas confirm its deletion. */
  undecided = 0
  /** The first few stored keys counted in `removed` or `undecided`. */
  readonly keys: Uint8Array[] = []

  count(kind: 'removed' | 'undecided', key: Uint8Array): void {
    this[kind]++
    if (this.keys.length < namedKeysMax) this.keys.push(key)
  }
}

export interface RemovalJob {
  readonly partition: number
  readonly bucket: Bucket
  /** The replica whose records were compared with the local ones, to find values that it has not seen. */
  readonly source: MemberNumber
  /**
   * Whether a value is quarantined in `HiddenValues` if only some replicas can confirm its deletion (`unconfirmed`).
   * Otherwise it stays visible.
   */
  readonly hides: boolean
  readonly findings: PullFindings
}

/**
 * Removes resurrected values: deleted values that reappeared on this node because it lost a tombstone that the other
 * replicas have already purged (docs/internals/cluster/repair.md#removing-deleted-values).
 *
 * `PullScheduler` passes in suspect keys, and each is read at all other live replicas. A value is removed only if all
 * other replicas confirm the deletion. While a corrupt partition is being refetched, a value whose deletion only some
 * can confirm is quarantined in `HiddenValues`.
 */
export class DeletedValueRemover {
  readonly #deps: MultiMasterDeps
  readonly #poll: ReplicaPoll
  readonly #hidden: HiddenValues

  constructor(deps: MultiMasterDeps, poll: ReplicaPoll, hidden: HiddenValues) {
    this.#deps = deps
    this.#poll = poll
    this.#hidden = hidden
  }

  /**
   * Polls the other replicas for each key, and removes resurrected values. `keys` must not be empty. Calls `done` once,
   * with whether every key could be evaluated.
   */
  check(job: RemovalJob, keys: readonly Uint8Array[], now: Now, done: (isComplete: boolean) => void): void {
    const route = this.#deps.routes.route(job.partition, job.bucket.n)
    let [remaining, isComplete] = [keys.length, true]
    for (const key of keys)
      this.#poll.start(route, key, now, (result) => {
        invariant(remaining > 0, 'a poll for a deleted value must end only once')
        for (const member of result?.incomplete ?? []) job.findings.incomplete.add(member)
        const error = storeErrorOf(() => {
          if (result === undefined || !this.#evaluate(job, route, key, result.responses)) isComplete = false
        })
        isComplete &&= error === undefined
        if (--remaining === 0) done(isComplete)
      })
  }

  /**
   * Removes or quarantines the resurrected values of one key. Returns false if the store rejected a write.
   *
   * @throws the store's errors
   */
  #evaluate(job: RemovalJob, route: Route, key: Uint8Array, responses: readonly ReplicaResponse[]): boolean {
    const { store, local, self } = this.#deps
    const { partition, bucket, findings } = job
    const stored = store.get(partition, key)
    if (stored === undefined) return true
    // If a replica has overwritten a local value, an ordinary merge with its record removes that value.
    for (const response of responses) {
      const replaces = decodeRecord(stored).siblings.some((value) => hasReplaced(response, value))
      if (replaces && local.mergeAndStore(partition, key, response.record!, bucket) !== replyStatus.ok) return false
    }
    const record = store.get(partition, key)!
    const state = decodeRecord(record)
    const others = otherReplicas(route, self)
    const isTarget = !(route.readSets[0]! & (1 << route.members.indexOf(self)))
    const repairedMs = Math.max(0, ...responses.map((response) => response.repairedMs))
    // Skip tombstones and expired values, which `TombstoneCollection` purges.
    const values = state.siblings.filter((value) => isVisible(value, Math.min(repairedMs, local.watermarks.wallMs)))
    const withVerdict = (verdict: ValueVerdict) =>
      values.filter((value) => evaluateValue(value, responses, others.length, isTarget) === verdict)
    const hidden = job.hides ? withVerdict('unconfirmed') : []
    const removed = [...withVerdict('deleted'), ...hidden]
    if (removed.length === 0) {
      const confirmers = responses.filter((response) => values.some((value) => confirmsDeletion(response, value)))
      // Anti-entropy compares with each replica in turn (`job.source`), so it finds this key once for every replica
      // that confirms the value's deletion. Count the key only for the lowest-numbered of those replicas.
      if (Math.min(...confirmers.map(({ member }) => member)) === job.source) findings.count('undecided', key)
      return true
    }
    if (hidden.length > 0) this.#hidden.add(partition, key, encodeRecord({ history: state.history, siblings: hidden }))
    const siblings = state.siblings.filter((value) => !removed.includes(value))
    const history = hidden.length > 0 ? historyOf(siblings, responses) : state.history
    if (siblings.length === 0) {
      // The resurrected value may have been published.
      local.marks?.beforeWrite(partition, key, undefined, true)
      local.purge(partition, key, record)
    } else if (local.put(partition, key, record, encodeRecord({ history, siblings })) !== replyStatus.ok) return false
    findings.count('removed', key)
    return true
  }
}

type Siblings = RecordState['siblings']

const hasReplaced = (response: ReplicaResponse, value: Siblings[number]): boolean =>
  hasSeen(response, value) &&
  !response.state!.siblings.some(({ actor, counter }) => actor === value.actor && counter === value.counter)

/**
 * Builds the version vector for a record whose suspected resurrected values were quarantined, leaving only `siblings`.
 * The vector must not cover the quarantined values. If it did, merging this record would delete them from any replica
 * that still has them, although their deletion is unconfirmed.
 */
function historyOf(siblings: Siblings, responses: readonly ReplicaResponse[]): RecordState['history'] {
  const isContained = ({ state }: ReplicaResponse): boolean =>
    state?.siblings.every(({ actor, counter }) =>
      siblings.some((each) => each.actor === actor && each.counter === counter),
    ) === true
  const joined = responses.filter(isContained).reduce((all, { state }) => joinVectors(all, state!.history), emptyVector)
  return siblings.reduce((all, { actor, counter }) => withDot(all, actor, counter), joined)
}

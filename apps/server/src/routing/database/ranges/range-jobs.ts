import { defaultNodeConfig, type PartitionStore } from '@caskade/cluster/internal'
import { CaskadeError, type ErrorCode } from '@caskade/engine'
import { type Tasks, until } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { commandKind, encodeFailure } from '../../../keyspace/forwarded-command-format.js'
import { type KeyRange, keyName } from '../../../keyspace/keys.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import { prefersKeyIndex } from '../../multi-master/indexes/key-index.js'
import { partitionsOfRange } from '../../request/key-selection.js'
import { partitionError } from '../../request/partition-error.js'
import type { Deadline } from '../../request/request-timeouts.js'
import type { LeaderExecutor } from '../../strong/leader-executor.js'
import { BucketSubtask } from './bucket-subtask.js'
import { asClientTask } from './client-task.js'
import { type Lease, LeasedWork, leaseWaitMs, type PollResponse } from './leased-work.js'
import { MoveSubtask, runMoveWrite } from './move-subtask.js'
import { RangeCursors } from './range-cursors.js'
import {
  type ClearQuorum,
  decodeLeased,
  type RangeAction,
  type SubtaskPoll,
  type SubtaskRequest,
  type SubtaskResult,
} from './range-job-format.js'
import {
  failedSubtask,
  isRetryable,
  type SubtaskDeps,
  type SubtaskHost,
  SubtaskRun,
  subtaskLimits,
} from './subtask-run.js'

export interface RangeJob {
  /** Limits how long a count waits for a partition that keeps failing. */
  readonly deadline?: Deadline | undefined
  readonly action: RangeAction
  /** The key ranges to process, ascending and non-overlapping. */
  readonly ranges: readonly KeyRange[]
  /**
   * The multi-master bucket whose keys to count or delete, in which case there must be exactly one range. If absent,
   * the job covers the strong buckets.
   */
  readonly bucket?: MultiMasterBucket | undefined
  readonly quorum?: ClearQuorum | undefined
  readonly after?: Uint8Array | undefined
  /** Whether the first failure of a subtask ends the job. */
  readonly isOnce?: boolean
  /** The partitions to process. Defaults to all. */
  readonly partitions?: Iterable<number> | undefined
  /**
   * Returns false to cancel the job. The coordinator then stops renewing the leases of the leaders' work, and the job
   * fails.
   */
  readonly isWanted?: (() => boolean) | undefined
  /**
   * Refreshes the state on which `isWanted` bases its answer. The coordinating node awaits it each time before it tells
   * a leader to start another piece of the job.
   */
  readonly confirm?: (() => Promise<void>) | undefined
}

export interface RangeProgress {
  /** Number of keys processed since the previous report. */
  readonly count: number
  /**
   * The key up to which the job has processed all partitions. It may be empty at the start, and is `undefined` once the
   * job is done.
   */
  readonly last: Uint8Array | undefined
}

/**
 * The state of one scatter-gather job on the node that coordinates it. All pieces of the job (subtasks) that are sent
 * to leaders share it.
 */
interface JobState extends Pick<RangeJob, 'confirm'> {
  readonly isWanted: () => boolean
  /**
   * Time until which a leader may still be deleting keys for this job, although the coordinating node has given up
   * waiting for its result. By this time, that leader's lease has expired.
   */
  leasedUntilMs: number
}

const pollMsMax = 20
const retryMs = 50
/**
 * Time without a response from a leader after which the node that coordinates a scatter-gather job abandons that
 * leader's piece of the job.
 */
const unresponsiveMsMax = 5000
/**
 * How long a scatter-gather job that writes keeps retrying a failing partition, as a multiple of the request timeout. A
 * key count retries for only one request timeout.
 */
const writeTimeouts = 6
/**
 * Upper limit on the extended retry time of a scatter-gather job. To protect the progress of a long job, a failing
 * partition may be retried for as long as the job had run before the failure, but for no longer than this.
 */
const failureTimeoutMsMax = 60_000
/**
 * A replica may still accept a forwarded multi-master write for this long after the write's deadline, because the
 * nodes' clocks may differ by this much.
 */
const lateWriteMs = defaultNodeConfig.clockSkewMaxMs
const unavailable = (): RequestError => partitionError('unavailable')

export interface RangeJobsDeps extends SubtaskDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'runtime' | 'partitionCount' | 'partitionOf' | 'buckets' | 'livingOthers' | 'peers' | 'timeouts'
  >
  readonly leader: Pick<LeaderExecutor, 'commandHandlers' | 'runLocally'>
}

/**
 * Runs scatter-gather jobs over key ranges: counts, clears, garbage collection, index maintenance, key moves and postponed expiries.
 * `ClusterEnv` owns it, and `StrongRoute` and `MultiMasterRoute` also start jobs. See
 * docs/internals/cluster/range-jobs.md.
 *
 * The node that starts a job coordinates it: it sends each leader pieces of about a second of work (subtasks), and
 * polls for their results. A leader runs each subtask under a lease, which those polls renew. In a strong bucket, a
 * leader deletes keys only while its lease is valid and it has led the partition without interruption. So a deletion
 * cannot remove data that is written after the job has ended.
 */
export class RangeJobs implements SubtaskHost {
  readonly deps: RangeJobsDeps
  /** Limits on the duration and key count of each subtask (a leader's piece of a job). The simulator lowers them. */
  limits = subtaskLimits
  collect!: SubtaskHost['collect']
  deleteListed!: SubtaskHost['deleteListed']
  readonly #tasks: Tasks
  /**
   * The term since which this node has led each partition, as recorded when it accepted a subtask. A different term
   * later shows that the leadership was interrupted. Keyed by the id of the running subtask, then by partition.
   */
  readonly #terms = new Map<string, Map<number, number | undefined>>()
  /** The latest queued bulk deletion for each list of key ranges. The next deletion of the same ranges waits for it. */
  readonly #lastClears = new Map<string, Promise<SubtaskResult>>()
  readonly #subtasks: LeasedWork<SubtaskResult>

  constructor(deps: RangeJobsDeps, tasks: Tasks) {
    const { localMember, leader } = deps
    this.deps = deps
    this.#tasks = tasks
    this.#subtasks = new LeasedWork(localMember.runtime)
    leader.commandHandlers.set(commandKind.leased, (store, command, partition) =>
      this.#runLeased(store, command, partition),
    )
    leader.commandHandlers.set(commandKind.moveWrite, (store, command) => runMoveWrite(localMember, store, command))
    localMember.peers.handlers
      .set('range-subtask', (request: SubtaskRequest) => this.#accept(request))
      .set('range-poll', ({ handle }: SubtaskPoll) => this.#subtasks.poll(handle) ?? null)
  }

  get runningSubtasks(): number {
    return this.#subtasks.running
  }

  // Coordinator side: splitting a job into subtasks for the leaders, and polling for their results

  /**
   * Maximum time for which a key's deletion in a multi-master bucket may still take effect after it was sent. A bulk
   * deletion's lease does not bound this time, because its expiry cannot stop a deletion that is already waiting at
   * another replica.
   */
  get lateDeletionMs(): number {
    return this.deps.localMember.timeouts.requestTimeoutMs + lateWriteMs
  }

  /** Runs a client's job to completion, shown as the task `name`. Resolves to the number of keys processed. */
  total(name: 'count' | 'clear', job: RangeJob, onProgress?: (count: number) => void): Promise<number> {
    return asClientTask(this.#tasks, name, async (round) => {
      for await (const { count } of this.run(job)) {
        round.done += count
        onProgress?.(count)
      }
    })
  }

  /**
   * Runs a scatter-gather job, and yields its progress whenever a leader has finished a piece of it. A bulk deletion
   * returns or throws only once every leader has finished, or has lost the lease that allows it to delete keys.
   */
  async *run(job: RangeJob): AsyncGenerator<RangeProgress, undefined> {
    const { localMember } = this.deps
    const { runtime, node } = localMember
    const { action } = job
    const bucket = job.bucket && {
      prefix: keyName(job.bucket.bytes),
      name: job.bucket.multiMaster,
      epoch: node.topology!.epoch,
      inKeyOrder: prefersKeyIndex(localMember, job.bucket, job.ranges[0]!),
      ...job.quorum,
    }
    const beganMs = runtime.nowMs()
    const failureTimeoutMs =
      action.name === 'count'
        ? (job.deadline ?? localMember.timeouts.deadline()).timeoutMs
        : writeTimeouts * localMember.timeouts.requestTimeoutMs
    const hasTopology = (): boolean => node.topology !== undefined
    // A node that is becoming a cluster has no leaders yet.
    if (!hasTopology() && !(await until(runtime, { timeoutMs: failureTimeoutMs, everyMs: retryMs }, hasTopology)))
      throw unavailable()
    const ranges = job.ranges.map(({ gte, lt }) => ({ gte: keyName(gte), lt: lt && keyName(lt) }))
    const all = new Set(job.partitions ?? Array(localMember.partitionCount).keys())
    const partitions =
      job.ranges.length === 1 ? partitionsOfRange(job.ranges[0]!, localMember.partitionCount, all)! : all
    const cursors = new RangeCursors(partitions, job.after ? keyName(job.after) : '')
    const running = new Map<number, Promise<void>>()
    let isEnded = false
    const state: JobState = {
      isWanted: () => !isEnded && !node.isClosed && job.isWanted?.() !== false,
      confirm: job.confirm,
      leasedUntilMs: 0,
    }
    const unreported = { count: 0 }
    let lateDeletionsEndMs = 0
    let failure: Error | undefined

    const runSubtask = async (leader: number, request: SubtaskRequest) => {
      const startMs = runtime.nowMs()
      const result = await this.#dispatch(leader, request, state)
      const { error } = result
      if (bucket !== undefined && error?.code === 'CASKADE_UNCERTAIN')
        lateDeletionsEndMs = Math.max(runtime.nowMs(), state.leasedUntilMs) + this.lateDeletionMs
      if (error !== undefined) await runtime.sleep(retryMs)
      unreported.count += result.count
      // The job gives up on a partition that has been failing for too long. If this piece of the job (subtask) has
      // failed, count at most one request timeout towards that limit, because a long subtask did useful work for most
      // of its duration.
      const failedMs = cursors.end(
        request,
        result,
        Math.min(runtime.nowMs() - startMs, localMember.timeouts.requestTimeoutMs),
      )
      const hasTime =
        failedMs < Math.max(failureTimeoutMs, Math.min(runtime.nowMs() - failedMs - beganMs, failureTimeoutMsMax))
      if (error !== undefined && (job.isOnce || !(hasTime && isRetryable(error.code)))) failure ??= errorOf(error)
      running.delete(leader)
    }

    try {
      for (let last: string | undefined = ''; last !== undefined;) {
        if (failure !== undefined || !state.isWanted()) throw failure ?? unavailable()
        const leaderOf = (partition: number) => this.#workerOf(job, partition)
        for (const [leader, bounds] of cursors.begin(leaderOf, (leader) => running.has(leader)))
          running.set(
            leader,
            runSubtask(leader, { about: 'range-subtask', action, ranges, isAtLeader: true, bucket, ...bounds }),
          )
        if (running.size > 0) await Promise.race(running.values())
        last = cursors.lowest
        const progress = { count: unreported.count, last: last === undefined ? undefined : Buffer.from(last, 'latin1') }
        unreported.count = 0
        yield progress
      }
      if (lateDeletionsEndMs > runtime.nowMs()) await runtime.sleep(lateDeletionsEndMs - runtime.nowMs())
    } finally {
      isEnded = true
      if (action.name === 'clear') {
        await Promise.all(running.values())
        if (state.leasedUntilMs > runtime.nowMs()) await runtime.sleep(state.leasedUntilMs - runtime.nowMs())
      }
    }
  }

  #workerOf({ bucket }: RangeJob, partition: number): number {
    const { topology, scans } = this.deps.localMember.node
    return bucket === undefined
      ? topology!.rows[partition]!.at(-1)!.leader
      : scans!.workerOf(bucket.replication.number, partition)
  }

  async #dispatch(leader: number, request: SubtaskRequest, state: JobState): Promise<SubtaskResult> {
    const { localMember } = this.deps
    const { runtime, node } = localMember
    const isLocal = leader === node.member
    const isAlive = () => isLocal || localMember.livingOthers.includes(leader)
    const firstHandle = isAlive() ? await localMember.peers.callMember<string>(leader, request) : undefined
    if (firstHandle === undefined) return failedSubtask(unavailable())
    await state.confirm?.()
    let handle = firstHandle
    const beganMs = runtime.nowMs()
    let respondedAtMs = beganMs
    while (state.isWanted() && isAlive() && runtime.nowMs() < respondedAtMs + unresponsiveMsMax) {
      const poll: SubtaskPoll = { about: 'range-poll', handle }
      const pauseMs = Math.min((runtime.nowMs() - beganMs) / 8, pollMsMax)
      const response = await (isLocal
        ? this.#subtasks.longPoll(handle, pollMsMax)
        : localMember.peers.callNode<PollResponse<SubtaskResult> | null>(leader, poll))
      if (response === null) break
      if (response?.result !== undefined) return response.result
      // Pause between polls, except when this node is polling itself and has received a new lease renewal token
      // (handle). The polled work may be blocked in `Lease.confirm` until a poll returns that token.
      const hasSameHandle = response === undefined || response.handle === handle
      if (response !== undefined) [handle, respondedAtMs] = [response.handle, runtime.nowMs()]
      if (!isLocal || hasSameHandle) await runtime.sleep(pauseMs)
    }
    state.leasedUntilMs = Math.max(state.leasedUntilMs, respondedAtMs + leaseWaitMs)
    const mayWriteLate = request.action.name === 'clear' || request.action.name === 'postpone'
    return failedSubtask(mayWriteLate ? partitionError('uncertain') : unavailable())
  }

  // Leader side: accepting subtasks from a coordinator, and running them under a lease

  #accept(request: SubtaskRequest): string {
    const terms = new Map(request.partitions.map((each) => [each, this.deps.localMember.node.strong?.leadsSince(each)]))
    return this.#subtasks.add((lease) => {
      this.#terms.set(lease.id, terms)
      return this.#runSerialized(request, lease).finally(() => this.#terms.delete(lease.id))
    })
  }

  /**
   * Runs a subtask, queueing bulk deletions of the same ranges behind each other. Redis cluster clients send FLUSHALL
   * to every node, and each key should be deleted only once.
   */
  #runSerialized(request: SubtaskRequest, lease: Lease): Promise<SubtaskResult> {
    const start = () => this.#runSubtask(request, lease)
    if (request.action.name !== 'clear') return start()
    const name = JSON.stringify(request.ranges)
    const running = this.#lastClears.get(name)?.then(start) ?? start()
    this.#lastClears.set(name, running)
    return running.finally(() => this.#lastClears.get(name) === running && this.#lastClears.delete(name))
  }

  async #runSubtask(request: SubtaskRequest, lease: Lease): Promise<SubtaskResult> {
    let result!: SubtaskResult
    const { action } = request
    const isBackground = action.name === 'index' || action.name === 'unindex'
    await this.#tasks.runOnce('range-subtask', isBackground ? 'shared' : 'full', async (round) => {
      const subtask =
        action.name === 'move'
          ? new MoveSubtask(this, request, action, round)
          : new (request.bucket === undefined ? SubtaskRun : BucketSubtask)(this, request, lease, round)
      result = await subtask.run()
    })
    return result
  }

  #runLeased(store: PartitionStore, bytes: Uint8Array, partition: number): Uint8Array {
    const { id, command } = decodeLeased(bytes)
    const hasLedThroughout =
      this.#terms.get(id)?.get(partition) === this.deps.localMember.node.strong!.leadsSince(partition)
    return hasLedThroughout && this.#subtasks.isValid(id)
      ? this.deps.leader.runLocally(store, command, partition)
      : encodeFailure(unavailable())
  }
}

function errorOf({ code, message }: NonNullable<SubtaskResult['error']>): Error {
  if (code === 'CASKADE_CLOSED') return unavailable()
  return code === 'CASKADE_UNAVAILABLE' || code === 'CASKADE_UNCERTAIN'
    ? new RequestError(code, message)
    : new CaskadeError(code as ErrorCode, message)
}

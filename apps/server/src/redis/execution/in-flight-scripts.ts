import type { Asker, CommandOutcome } from '@caskade/cluster'
import { hasEffect, type PartitionStore } from '@caskade/cluster/internal'
import {
  decodeReplies,
  encodeLaneCommand,
  encodeReplies,
  type LaneToken,
} from '../../keyspace/forwarded-command-format.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import { severalPartitions } from '../../routing/request/request.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import type { Partitions } from '../../routing/strong/partitions.js'
import type { ReplyLanes } from '../../routing/strong/reply-lanes.js'
import { laneState, storedReplyBytesMax } from '../../routing/strong/reply-lanes.js'

/*
 * Failover for scripts that write: docs/reference/scripts.md#when-a-leader-dies
 *
 * Job queue libraries treat a script error as a failure of the job. So if a script's leader dies, the client's node
 * queries the new leader for the reply, and resends the script if it has not run.
 */

/** Scripts that have run together at this leader. They share one entry, and one token whose record has all replies. */
interface SharedToken {
  readonly token: LaneToken
  /** The index of the first script. */
  readonly first: number
  /** Number of scripts that still have the token. */
  holders: number
}

interface InFlightScript {
  readonly asker: Asker
  readonly slot: number
  readonly partition: number
  readonly command: Uint8Array
  readonly deadlineMs: number
  token: LaneToken
  /** Set until the script ends, or is sent again by itself. */
  shared: SharedToken | undefined
  /**
   * - `sent`: the script is in flight.
   * - `asked`: a query for the script's outcome is in flight.
   * - `uncertain`: the outcome is unknown.
   * - `unavailable`: the script has not run.
   * - `over`: `asker` has received the result.
   */
  state: 'sent' | 'asked' | 'uncertain' | 'unavailable' | 'over'
  /** Whether a later pipelined command may have run in the same partition. If so, the script must not be resent. */
  isOvertaken: boolean
}

const noBytes = new Uint8Array()

interface InFlightScriptsDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'isClosed'>
  readonly partitions: Pick<Partitions, 'submit'>
  readonly lanes: Pick<ReplyLanes, 'acquire' | 'release' | 'save'>
}

/**
 * Tracks a connection's in-flight scripts that may write, so that they survive a leader failure.
 *
 * `submitCommand` sends each such script through this class, with an idempotency token. After a leader failure, the
 * class queries the outcome of uncertain scripts, and resends those that have not run, in pipeline order. No script
 * takes effect twice, and none is resent once a later command may have run in its partition.
 */
export class InFlightScripts implements Asker {
  readonly client: number
  readonly #deps: InFlightScriptsDeps
  readonly #localMember: InFlightScriptsDeps['localMember']
  readonly #scripts: InFlightScript[] = []
  /**
   * Number of unanswered requests, by partition. Each partition is counted and recovered separately, because the
   * scripts for one partition may be unable to finish until those for another partition have finished.
   */
  readonly #pendingCounts = new Map<number, number>()
  /** Partitions in which a script's response was a failure, so that `#resume` must query its outcome or resend it. */
  readonly #needsRecovery = new Set<number>()
  /**
   * Partitions in which a script got the response `uncertain` (it may or may not have run), since that partition's
   * scripts were last sent.
   */
  readonly #interrupted = new Set<number>()

  constructor(client: number, deps: InFlightScriptsDeps) {
    this.client = client
    this.#deps = deps
    this.#localMember = deps.localMember
  }

  /** Like `Partitions.submit`, but adds an idempotency token and recovers the reply after a failover. */
  submit(asker: Asker, slot: number, partition: number, command: Uint8Array, deadline: Deadline): void {
    const { token } = this.add(asker, slot, partition, command, deadline)
    const index = this.#scripts.length - 1
    this.#deps.partitions.submit(this, index, partition, encodeLaneCommand(token, command), true, deadline)
  }

  /**
   * Commits the scripts that have just run together in `store`, which is from `Partitions.beginHere`. The caller must
   * then `add` each of them. Returns `undefined` if they have had no effect, and must be submitted one by one.
   */
  commitGroup(
    store: PartitionStore,
    partition: number,
    replies: readonly Uint8Array[],
    deadline: Deadline,
  ): SharedToken | undefined {
    const { lanes } = this.#deps
    const { length: count } = replies
    const shared = { token: lanes.acquire(partition), first: this.#scripts.length, holders: count }
    if (hasEffect(store)) {
      const stored = replies.map((reply) => (reply.length > storedReplyBytesMax ? noBytes : reply))
      lanes.save(store, shared.token, partition, encodeReplies(stored))
    }
    const split = (): Uint8Array[] =>
      this.#scripts.slice(shared.first, shared.first + count).map((script) => {
        this.#renewToken(script)
        return encodeLaneCommand(script.token, script.command)
      })
    if (this.#localMember.node.endGroupHere(this, shared.first, { count, split }, deadline.timeoutMs) === 'ran')
      return shared
    lanes.release(partition, shared.token)
    return undefined
  }

  /** Counts a script as in flight. */
  add(
    asker: Asker,
    slot: number,
    partition: number,
    command: Uint8Array,
    deadline: Deadline,
    shared?: SharedToken,
  ): InFlightScript {
    const script: InFlightScript = {
      asker,
      slot,
      partition,
      command,
      deadlineMs: deadline.atMs,
      token: shared?.token ?? this.#deps.lanes.acquire(partition),
      shared,
      state: 'sent',
      isOvertaken: false,
    }
    this.#scripts.push(script)
    this.#pendingCounts.set(partition, (this.#pendingCounts.get(partition) ?? 0) + 1)
    return script
  }

  /**
   * Records that a later command of the pipeline is being sent to the partition `destination` (or to
   * `severalPartitions`). Earlier scripts for that partition must then not be resent, because they would run out of
   * order.
   */
  overtake(destination: number): void {
    for (const script of this.#scripts)
      script.isOvertaken ||= destination === severalPartitions || script.partition === destination
  }

  answered(index: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const { state, shared } = this.#scripts[index]!
    // A group gets one outcome for its commit, but each of its scripts makes its own query.
    const end = index + (state === 'sent' ? (shared?.holders ?? 1) : 1)
    for (let each = index; each < end; each++) this.#answered(each, outcome, reply, version)
  }

  #answered(index: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const script = this.#scripts[index]!
    if (script.state === 'sent') {
      if (outcome === 'uncertain') this.#interrupted.add(script.partition)
      if (outcome === 'uncertain' || outcome === 'unavailable') script.state = outcome
      else this.#end(script, outcome, reply, version)
    } else if (outcome === 'uncertain') script.state = 'uncertain'
    else if (outcome !== 'ok' || reply[0] === laneState.unknown) this.#end(script, 'uncertain')
    else if (reply[0] === laneState.notRun) script.state = 'unavailable'
    else {
      const stored = reply.subarray(1)
      const own = script.shared === undefined ? stored : decodeReplies(stored)![index - script.shared.first]!
      this.#end(script, own.length === 0 ? 'uncertain' : 'ok', own, version)
    }
    const { partition } = script
    const pendingCount = this.#pendingCounts.get(partition)! - 1
    this.#pendingCounts.set(partition, pendingCount)
    if (script.state !== 'over') this.#needsRecovery.add(partition)
    if (pendingCount === 0 && this.#needsRecovery.has(partition)) queueMicrotask(() => this.#resume(partition))
  }

  /**
   * Recovers a partition's scripts. First queries the outcome of the uncertain ones. Once there are none, resends the
   * scripts that have not run, in their original order.
   */
  #resume(partition: number): void {
    if (this.#pendingCounts.get(partition)! > 0) return
    const scripts = this.#scripts.filter((script) => script.partition === partition)
    const nowMs = this.#localMember.runtime.nowMs()
    const hasTime = ({ deadlineMs }: InFlightScript) => deadlineMs > nowMs && !this.#localMember.isClosed
    for (const script of scripts) if (script.state === 'uncertain' && !hasTime(script)) this.#end(script, 'uncertain')
    let next = scripts.filter(({ state }) => state === 'uncertain')
    for (const script of next) script.state = 'asked'
    if (next.length === 0) {
      let maySend = this.#interrupted.delete(partition)
      for (const script of scripts.toReversed())
        if (script.state === 'over') maySend = false
        else if (script.isOvertaken || !maySend || !hasTime(script)) this.#end(script, 'unavailable')
      next = scripts.filter(({ state }) => state !== 'over')
      for (const script of next) {
        this.#renewToken(script)
        script.state = 'sent'
      }
    }
    this.#pendingCounts.set(partition, next.length)
    for (const script of next) {
      const { token, state, command, deadlineMs } = script
      const bytes = encodeLaneCommand(token, state === 'sent' ? command : noBytes)
      this.#localMember.node.submit(
        this,
        this.#scripts.indexOf(script),
        partition,
        bytes,
        true,
        Math.ceil(deadlineMs - nowMs),
      )
    }
  }

  #end(script: InFlightScript, outcome: CommandOutcome, reply: Uint8Array = noBytes, version = 0): void {
    script.state = 'over'
    this.#releaseToken(script)
    script.asker.answered(script.slot, outcome, reply, version)
  }

  #releaseToken(script: InFlightScript): void {
    const { shared, partition, token } = script
    script.shared = undefined
    if (shared === undefined || --shared.holders === 0) this.#deps.lanes.release(partition, token)
  }

  #renewToken(script: InFlightScript): void {
    this.#releaseToken(script)
    script.token = this.#deps.lanes.acquire(script.partition)
  }
}

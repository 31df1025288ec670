import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { KeyedRecord } from '../../store/replica-store.js'
import { messageType } from '../../wire/message-type.js'
import { checkRecord, readStampLogical, readStampMs, siblingsAt } from '../record/record-format.js'
import { replyStatus } from '../replication/reply-status.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { bucketOfKey } from '../replication/stored-key.js'
import type { PartitionTrees } from './partition-trees.js'
import { type PullPass, pullPass } from './pull-pass.js'
import { decodePulled, encodePull, type PullQuestion } from './repair-format.js'

/** The most passes that run at the same time, if none is urgent. */
const passesMax = 4
/**
 * With urgent ones there are as many as bring about `fillBytes` in a round trip, within these bounds. A new node needs
 * thousands of passes, even if the buckets are almost empty.
 */
const [fillsMin, fillsMax, fillBytes] = [8, 64, 256 << 10]
/** After an idle time, at most the bytes allowed for this time may be pulled at once. */
const burstMs = 100
/** A request without an answer is sent again after this time. */
const answerTimeoutMs = 1000
/** The pause if the tree of either side is not ready. */
const busyRetryMs = 50
/** A pass fails if it has not advanced for this time, so that others can run. */
const patienceMs = 5000

/** The member to pull from, and which keys: those of buckets with `n` replicas. */
export interface PullFrom {
  readonly n: number
  readonly member: MemberNumber
}

/** `fill`: this node may lack records that all owners once had. It is urgent. `repair`: it has had them. */
type Purpose = 'fill' | 'repair'

interface Pass extends PullFrom {
  readonly partition: number
  readonly since: number
  readonly purpose: Purpose
  readonly ended: (isComplete: boolean) => void
  steps?: PullPass
  question?: PullQuestion
  /** The number of the request that waits for its answer. */
  ask: number | undefined
  wakeAtMs: number
  failsAtMs: number | undefined
}

/**
 * Runs passes (`pullPass`), with a limit on bytes per second, and merges the records that they bring. All state is in
 * memory: a pass that is interrupted leaves nothing behind but the records it has already merged.
 */
export class Pulls {
  /** Completed passes, and bytes of the answers received. */
  passes = 0
  bytes = 0
  /** Those of the bytes that were for moves. */
  filledBytes = 0
  /** Multiplies the limit for moves. */
  boost = (): number => 1
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #send: SendCold
  readonly #queued: Record<Purpose, Pass[]> = { fill: [], repair: [] }
  readonly #running = new Set<Pass>()
  #asks: number
  /** The length of the longest recent answers. */
  #answerBytes = fillBytes / fillsMin
  /** The bytes received so far allow the next request at this time. */
  #allowedAtMs = Number.NEGATIVE_INFINITY

  constructor(parts: SharedParts, trees: PartitionTrees, send: SendCold) {
    this.#parts = parts
    this.#trees = trees
    this.#send = send
    this.#asks = Math.floor(parts.random() * 2 ** 32)
  }

  /** Pulls everything that the given members have now. Calls `done` once, with whether all of it was received. */
  pull(partition: number, from: readonly PullFrom[], purpose: Purpose, done: (isComplete: boolean) => void): void {
    const outcomes: boolean[] = []
    const ended = (isComplete: boolean): void => {
      if (outcomes.push(isComplete) === from.length) done(!outcomes.includes(false))
      else if (purpose === 'fill') this.#queued.fill.unshift({ ...from[outcomes.length]!, ...pass })
    }
    const since = this.#parts.routes.sinceOf(partition)
    const pass = { partition, since, purpose, ended, ask: undefined, wakeAtMs: 0, failsAtMs: undefined }
    // One source after the other, so that the later ones send only what is still lacking.
    for (const each of purpose === 'fill' ? from.slice(0, 1) : from) this.#queued[purpose].push({ ...each, ...pass })
    if (from.length === 0) done(true)
    else this.wakeAtMs = 0
  }

  /** The other owners of the partition, once for each `n` of a bucket for which this node is an owner. */
  othersOf(partition: number): PullFrom[] {
    const { routes, self } = this.#parts
    return [...new Set(routes.topology.buckets.map(({ n }) => n))].flatMap((n) => {
      const { members } = routes.route(partition, n)
      return members.includes(self) ? members.filter((each) => each !== self).map((member) => ({ n, member })) : []
    })
  }

  onTimer({ monotonicMs: nowMs }: Now): void {
    if (nowMs < this.wakeAtMs) return
    const { fill, repair } = this.#queued
    const fills = Math.min(Math.max(fillBytes / this.#answerBytes, fillsMin), fillsMax)
    while (fill.length > 0 && this.#running.size < fills) this.#running.add(fill.shift()!)
    while (repair.length > 0 && this.#running.size < passesMax) this.#running.add(repair.shift()!)
    this.wakeAtMs = Number.POSITIVE_INFINITY
    for (const pass of this.#running) {
      if (nowMs >= Math.max(pass.wakeAtMs, this.#allowedAtMs)) this.#ask(pass, nowMs)
      this.wakeAtMs = Math.min(this.wakeAtMs, Math.max(pass.wakeAtMs, this.#allowedAtMs))
    }
  }

  /** @throws MalformedFrameError, RecordError */
  onAnswer(from: MemberNumber, body: Uint8Array, now: Now): void {
    const answer = decodePulled(body)
    const pass = [...this.#running].find(({ ask, member }) => ask === answer.ask && member === from)
    const isFill = pass?.purpose === 'fill'
    if (isFill) this.filledBytes += body.length
    const costMs = (1000 * body.length) / this.#parts.config.repairBytesPerSecond / (isFill ? this.boost() : 1)
    this.#allowedAtMs = Math.max(this.#allowedAtMs, now.monotonicMs - burstMs) + costMs
    this.bytes += body.length
    this.#answerBytes = Math.max(body.length, 0.95 * this.#answerBytes)
    if (pass === undefined) return
    pass.ask = undefined
    this.wakeAtMs = 0
    const isGood = answer.status === replyStatus.ok && !this.#isOutdated(pass)
    if (answer.status === replyStatus.overloaded) pass.wakeAtMs = now.monotonicMs + busyRetryMs
    else if (isGood && answer.records.every((each) => this.#absorb(pass, each, now)))
      this.#advance(pass, pass.steps!.next(answer))
    else this.#end(pass, false)
  }

  #ask(pass: Pass, nowMs: number): void {
    const { partition, since, n, member } = pass
    const { routes } = this.#parts
    pass.failsAtMs ??= nowMs + patienceMs
    if (nowMs > pass.failsAtMs || this.#isOutdated(pass)) this.#end(pass, false)
    else if (pass.question === undefined) {
      pass.wakeAtMs = nowMs + busyRetryMs
      const tree = this.#trees.of(partition)?.of(n)
      if (tree === undefined) return
      const buckets = routes.topology.buckets.filter((bucket) => bucket.n === n).map(({ number }) => number)
      pass.steps = pullPass(tree, buckets)
      this.#advance(pass, pass.steps.next())
    } else {
      // A repeated request keeps its number, so that a slow answer to the first one counts.
      pass.ask ??= this.#asks++ >>> 0
      pass.wakeAtMs = nowMs + answerTimeoutMs
      const body = encodePull({ ...pass.question, ask: pass.ask, partition, since, n })
      this.#send(routes.member(member)!.id, messageType.pull, body)
    }
  }

  #advance(pass: Pass, step: IteratorResult<PullQuestion, void>): void {
    pass.wakeAtMs = 0
    pass.failsAtMs = undefined
    if (step.done) this.#end(pass, true)
    else pass.question = step.value
  }

  #isOutdated({ partition, since }: Pass): boolean {
    return since !== this.#parts.routes.sinceOf(partition) || this.#trees.unreadable.has(partition)
  }

  #absorb({ partition, purpose, question }: Pass, { key, record }: KeyedRecord, now: Now): boolean {
    const { local, clock, routes } = this.#parts
    checkRecord(record)
    const bucket = routes.bucketNumbered(question!.bucket)
    if (bucket?.number !== bucketOfKey(key)) return false
    const first = siblingsAt(record)
    clock.observe(readStampMs(record, first), readStampLogical(record, first), now.wallMs)
    if (purpose === 'fill') return local.fill(partition, key, record, bucket) === replyStatus.ok
    return local.absorbCopy(partition, key, record, bucket) === replyStatus.ok
  }

  #end(pass: Pass, isComplete: boolean): void {
    this.#running.delete(pass)
    this.wakeAtMs = 0
    if (isComplete) this.passes++
    pass.ended(isComplete)
  }
}

import { randomBytes } from 'node:crypto'
import { gates, presentMembers, protocolOf } from '@caskade/cluster/internal'
import type { Catalog, CatalogLoading } from '@caskade/engine'
import { type TaskRound, until } from '@caskade/engine/internal'
import { rangeUnder } from '../keyspace/keys.js'
import { RequestError } from '../keyspace/request-error.js'
import type { LogEvent } from '../log/event-log.js'
import { leaseWaitMs } from '../routing/database/ranges/leased-work.js'
import type { LocalMember } from '../routing/member/local-member.js'
import { selectedRanges } from '../routing/request/key-selection.js'
import type { Router } from '../routing/router.js'
import type { ClosureGate } from './closure-gate.js'
import { syncLoaded } from './loading-steps.js'

const about = 'stuck-time'
/** Several nodes that have to wait no longer than this for their clocks do that. */
const waitedMsMax = 60_000
/** The progress is saved after each member has done about this many subtasks, which take a second each. */
const subtasksPerSave = 10
const resumeWait = { timeoutMs: 15_000, everyMs: 20 } as const

/** Asks a member for its `TimeState`. With `leadMs`, it first takes that offset, so that all have the same. */
interface TimeRequest {
  readonly about: typeof about
  readonly leadMs?: number
}

interface TimeState {
  readonly member: number
  readonly stuckMs: number
  readonly wantsToBegin: boolean
  readonly isResuming: boolean
}

/** The `plan` of the mark: by how much the expiries are postponed, and up to where that is durable. */
interface Progress {
  readonly leadMs: number
  /** The name of a multi-master bucket, or empty for the strong keys. They are rewritten in the order of these names. */
  readonly bucket: string
  /** The cursor of the range job in base64. Absent once the job has ended. */
  readonly after?: string | undefined
}

/**
 * Lets a cluster continue from the time at which an earlier release has left it standing still, as `settleTime` does
 * for a standalone store. Clients can only read while the expiries are rewritten. See
 * docs/internals/engine/clock-format.md#held-time.
 */
export class StuckTime {
  readonly #router: Router
  readonly #member: LocalMember
  readonly #gate: ClosureGate
  readonly #log: LogEvent
  #isResuming = false
  /** Each attempt closes the cluster and postpones keys further, so a process begins none after a failure. */
  #hasFailed = false
  #catalog: Catalog | undefined

  constructor(router: Router, member: LocalMember, gate: ClosureGate, log: LogEvent) {
    this.#router = router
    this.#member = member
    this.#gate = gate
    this.#log = log
    member.peers.handlers.set(about, (request: TimeRequest) => this.#answer(request))
    this.#catalog = router.env.catalog
    router.env.onChange((catalog) => this.#adopt(catalog))
  }

  /** Call it before clients can connect. A cluster of one node has resumed when it resolves. */
  async start(): Promise<void> {
    const { tasks } = this.#router.env
    const isWanted = (): boolean => this.#isResuming || this.#mark !== undefined || this.#wantsToBegin
    const run = (round: TaskRound): Promise<void> => this.#run(round).finally(() => (this.#isResuming = false))
    const onError = ({ message }: Error): void => this.#log('time-not-resumed', { reason: message })
    if (isWanted() && this.#memberCount === 1) await tasks.runOnce(about, 'full', run).catch(onError)
    tasks.add({ name: about, pace: 'full', isWanted, run, everyMs: () => 1000, onError })
  }

  get #mark(): CatalogLoading | undefined {
    const loading = this.#router.env.catalog?.loading
    return loading?.kind === 'time' ? loading : undefined
  }

  get #memberCount(): number {
    return presentMembers(this.#member.node.topology!).size
  }

  #leadOf(stuckMs: number): number {
    return Math.ceil(stuckMs - this.#member.node.clusterClock.now())
  }

  get #wantsToBegin(): boolean {
    const { stuckMs, topology } = this.#member.node
    if (stuckMs === 0 || this.#hasFailed || this.#gate.closure !== undefined || topology!.keyMove) return false
    const isUpgraded = protocolOf(topology!) >= gates.clockOffset.protocol
    return this.#memberCount === 1 || (isUpgraded && this.#leadOf(stuckMs) > waitedMsMax)
  }

  /** A member that was taken for dead has missed the offset, and must have it before it accepts a write again. */
  #adopt(catalog: Catalog | undefined): void {
    const { loading, lastLoadingId } = this.#catalog ?? {}
    this.#catalog = catalog
    if (loading?.kind === 'time' && catalog?.lastLoadingId !== lastLoadingId && this.#member.node.stuckMs > 0)
      this.#takeOffset(progressOf(loading).leadMs)
  }

  #takeOffset(leadMs: number): void {
    const { time, now } = this.#member.node.clusterClock
    const clockMs = now() - time.offsetMs
    time.raise(clockMs + leadMs, clockMs)
  }

  #answer({ leadMs }: TimeRequest): TimeState | undefined {
    const { node } = this.#member
    // The node has only just started, or has not yet learned that the upgrade is finished.
    if (node.clusterClock.time.isHeld && node.stuckMs === 0) return undefined
    if (leadMs !== undefined) this.#takeOffset(leadMs)
    return {
      member: node.member!,
      stuckMs: node.stuckMs,
      wantsToBegin: this.#wantsToBegin,
      isResuming: this.#isResuming,
    }
  }

  /** Returns the states of all live members, or `undefined` if one gives none. */
  async #ask(request: TimeRequest): Promise<TimeState[] | undefined> {
    const { node, peers, livingOthers } = this.#member
    const members = [node.member!, ...livingOthers]
    const states = await Promise.all(members.map((member) => peers.callMember<TimeState>(member, request)))
    return states.every((state) => state !== undefined) ? states : undefined
  }

  async #run(round: TaskRound): Promise<void> {
    const states = await this.#ask({ about })
    if (states === undefined || states.some(({ isResuming }) => isResuming)) return
    const previous = this.#mark
    // A member that is down may be stuck at a later time.
    if (previous === undefined && states.length < this.#memberCount) return
    const willing = states.filter(({ wantsToBegin }) => previous !== undefined || wantsToBegin)
    if (Math.min(...willing.map(({ member }) => member)) !== this.#member.node.member) return
    this.#isResuming = true
    await this.#resume(Math.max(...states.map(({ stuckMs }) => stuckMs)), previous, round)
  }

  /** Closes the cluster, or takes over from the run that has left the mark `previous`, and opens it again. */
  async #resume(stuckMs: number, previous: CatalogLoading | undefined, round: TaskRound): Promise<void> {
    const id = randomBytes(6).toString('hex')
    const start: Progress = { leadMs: this.#leadOf(stuckMs), bucket: '', after: '' }
    const progress = previous === undefined ? start : progressOf(previous)
    await this.#replaceMark(previous?.id, markOf(id, progress))
    if (this.#mark?.id !== id) return
    const { leadMs } = progress
    this.#log('time-resuming', { aheadMs: leadMs })
    await this.#gate.fence()
    if (previous !== undefined) await this.#outlastWrites(round)
    const isStuck = (): boolean => this.#leadOf(stuckMs) > 0
    try {
      await this.#postpone(id, progress, isStuck, round)
    } catch (error) {
      // Without an offset, the keys that are postponed only expire late.
      this.#hasFailed = true
      await this.#outlastWrites(round)
      await this.#replaceMark(id, undefined)
      if (isStuck()) throw error
      return
    }
    const haveResumed = async (): Promise<boolean> => (await this.#ask({ about, leadMs })) !== undefined
    if (!(await until(this.#router.runtime, resumeWait, haveResumed)))
      throw new RequestError('CASKADE_UNAVAILABLE', 'a node does not answer')
    await this.#replaceMark(id, undefined, { lastLoadingId: id })
  }

  /** Resolves once all expiries are durably postponed, and throws if the run `id` has lost the mark. */
  async #postpone(id: string, from: Progress, isStuck: () => boolean, round: TaskRound): Promise<void> {
    const { env } = this.#router
    const { node, buckets } = this.#member
    const job = {
      action: { name: 'postpone', leadMs: from.leadMs },
      isWanted: () => this.#mark?.id === id && isStuck() && node.topology!.keyMove === undefined,
      // A node that has stalled may have been replaced.
      confirm: () => env.cluster!.catchUp(),
    } as const
    const byName = new Map(buckets?.multiMaster.map((bucket) => [bucket.multiMaster, bucket]))
    for (const name of ['', ...byName.keys()].sort()) {
      const cursor = name > from.bucket ? '' : name === from.bucket ? from.after : undefined
      if (cursor === undefined) continue
      const bucket = byName.get(name)
      const ranges = bucket === undefined ? selectedRanges({ database: undefined }) : [rangeUnder(bucket.bytes)]
      let subtasks = 0
      for await (const { count, last } of env.cluster!.jobs.run({
        ...job,
        bucket,
        ranges,
        after: Buffer.from(cursor, 'base64'),
      })) {
        round.done += count
        if (last !== undefined && ++subtasks % (subtasksPerSave * this.#memberCount) !== 0) continue
        await syncLoaded({ router: this.#router, gate: this.#gate })
        const after = last && Buffer.from(last).toString('base64')
        await this.#replaceMark(id, markOf(id, { ...from, bucket: name, after }))
      }
    }
    if (this.#mark?.id !== id) throw new RequestError('CASKADE_UNAVAILABLE', 'another node has taken over')
  }

  /** Does nothing unless the catalog has the mark of the run `id`, or none if that is `undefined`. */
  async #replaceMark(
    id: string | undefined,
    loading: CatalogLoading | undefined,
    other?: Partial<Catalog>,
  ): Promise<void> {
    const { env } = this.#router
    await env.change((catalog) => (catalog.loading?.id === id ? { ...catalog, ...other, loading } : catalog), true)
    await env.spread()
  }

  /** Waits until no write of an abandoned job can arrive any more, and replace a later one. */
  async #outlastWrites(round: TaskRound): Promise<void> {
    const { env, runtime } = this.#router
    const timeoutMs = this.#memberCount === 1 ? 0 : leaseWaitMs + env.cluster!.jobs.lateDeletionMs
    await until(runtime, { timeoutMs, everyMs: 100 }, () => round.signal.aborted)
    await round.pause()
  }
}

const progressOf = ({ plan }: CatalogLoading): Progress => JSON.parse(plan!)

const markOf = (id: string, progress: Progress): CatalogLoading => ({
  kind: 'time',
  id,
  isChecked: false,
  plan: JSON.stringify(progress),
})

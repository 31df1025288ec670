import { randomBytes } from 'node:crypto'
import { presentMembers } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import { storedExpiryOf, type TaskRound, until } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import type { LogEvent } from '../log/event-log.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { EntryPage } from '../routing/multi-master/bucket-listing.js'
import type { Router } from '../routing/router.js'
import type { ClosureGate } from './closure-gate.js'
import { endLoading } from './loading-steps.js'
import { rawPage } from './raw-listing.js'
import { loadRecords, putOf } from './raw-load.js'

const about = 'stuck-time'
/** A cluster that has to wait no longer than this for its clocks stays open. */
const waitedMsMax = 60_000
/** Nor does it close unless the wait is this many times as long as reading all records. */
const waitPerReading = 30
/** For this long after a node has confirmed that the mark is its own, it may begin a write. */
const leaseMs = 2000
const triesMax = 10
const resumeWait = { timeoutMs: 15_000, everyMs: 20 } as const

/** Asks a member for its `TimeState`. With `leadMs`, it first takes that offset, so that all have the same. */
interface TimeRequest {
  readonly about: typeof about
  readonly leadMs?: number
}

interface TimeState {
  readonly member: number
  readonly stuckMs: number
  readonly isResuming: boolean
}

/**
 * Lets a cluster continue from the time at which an earlier release has left it standing still, as `settleTime` does
 * for a standalone store. No client may write while the expiries are rewritten, so several nodes close meanwhile. See
 * docs/internals/engine/clock-format.md#held-time.
 */
export class StuckTime {
  readonly #router: Router
  readonly #member: LocalMember
  readonly #gate: ClosureGate
  readonly #log: LogEvent
  #isResuming = false
  /** Set once closing has turned out to cost too much. The wait only gets shorter. */
  #isWaiting = false

  constructor(router: Router, member: LocalMember, gate: ClosureGate, log: LogEvent) {
    this.#router = router
    this.#member = member
    this.#gate = gate
    this.#log = log
    member.peers.handlers.set(about, (request: TimeRequest) => this.#answer(request))
  }

  /** Call it before clients can connect. A cluster of one node has resumed when it resolves. */
  async start(): Promise<void> {
    const { node } = this.#member
    const onError = ({ message }: Error): void => this.#log('time-not-resumed', { reason: message })
    if (node.stuckMs > 0 && presentMembers(node.topology!).size === 1)
      await this.#resumeAlone().catch((error: unknown) => {
        if (!(error instanceof RequestError || error instanceof CaskadeError)) throw error
        onError(error)
      })
    this.#router.env.tasks.add({
      name: about,
      pace: 'full',
      isWanted: () => this.#isResuming || this.#markId !== undefined || this.#wantsToClose(node.stuckMs),
      run: (round) => this.#run(round).finally(() => (this.#isResuming = false)),
      everyMs: () => 1000,
      onError,
    })
  }

  async #resumeAlone(): Promise<void> {
    const { node } = this.#member
    const leadMs = this.#leadOf(node.stuckMs)
    for await (const { entries } of this.#pages()) await this.#postpone(entries, leadMs)
    node.strong!.syncJournals()
    await Promise.all([node.records.sync(), node.syncState()])
    this.#answer({ about, leadMs })
  }

  get #markId(): string | undefined {
    const loading = this.#router.env.catalog?.loading
    return loading?.kind === 'time' ? loading.id : undefined
  }

  #leadOf(stuckMs: number): number {
    return Math.ceil(stuckMs - this.#member.node.clusterClock.now())
  }

  #wantsToClose(stuckMs: number): boolean {
    return stuckMs > 0 && !this.#isWaiting && this.#leadOf(stuckMs) > waitedMsMax && this.#gate.closure === undefined
  }

  #answer({ leadMs }: TimeRequest): TimeState | undefined {
    const { node } = this.#member
    const { time, now } = node.clusterClock
    // The node has only just started, or has not yet learned that the upgrade is finished.
    if (time.isHeld && node.stuckMs === 0) return undefined
    const clockMs = now() - time.offsetMs
    if (leadMs !== undefined) time.raise(clockMs + leadMs, clockMs)
    return { member: node.member!, stuckMs: node.stuckMs, isResuming: this.#isResuming }
  }

  /** Returns the states of all live members, or `undefined` if one gives none. */
  async #ask(request: TimeRequest): Promise<TimeState[] | undefined> {
    const { node, peers, livingOthers } = this.#member
    const members = [node.member!, ...livingOthers]
    const states = await Promise.all(members.map((member) => peers.callMember<TimeState>(member, request)))
    return states.every((state) => state !== undefined) ? states : undefined
  }

  async #run(round: TaskRound): Promise<void> {
    const { node } = this.#member
    const states = await this.#ask({ about })
    if (states === undefined || states.some(({ isResuming }) => isResuming)) return
    const previousId = this.#markId
    // A member that is down may be stuck at a later time.
    const isReady = states.length === presentMembers(node.topology!).size && node.topology!.keyMove === undefined
    if (previousId === undefined && !isReady) return
    const able = states.filter(({ stuckMs }) => previousId !== undefined || this.#wantsToClose(stuckMs))
    if (Math.min(...able.map(({ member }) => member)) !== node.member) return
    this.#isResuming = true
    const stuckMs = Math.max(...states.map((state) => state.stuckMs))
    if (previousId !== undefined || (await this.#isWorthClosing(stuckMs, round)))
      await this.#resumeClosed(stuckMs, previousId, round)
  }

  /** Reads all records while clients go on, to see how long the cluster would be closed. */
  async #isWorthClosing(stuckMs: number, round: TaskRound): Promise<boolean> {
    const { runtime } = this.#router
    const untilMs = runtime.nowMs() + this.#leadOf(stuckMs) / waitPerReading
    for await (const _ of this.#pages()) {
      this.#isWaiting = runtime.nowMs() > untilMs
      if (this.#isWaiting) return false
      await round.pause()
    }
    return true
  }

  /** Takes over from the run `previousId`, if there is one. A repeated run only postpones some keys further. */
  async #resumeClosed(stuckMs: number, previousId: string | undefined, round: TaskRound): Promise<void> {
    const [router, gate] = [this.#router, this.#gate]
    const { env, runtime } = router
    const id = randomBytes(6).toString('hex')
    await env.change((catalog) => {
      const isFree = catalog.loading?.id === previousId
      return isFree ? { ...catalog, loading: { kind: 'time', id, isChecked: false } } : catalog
    }, true)
    if (this.#markId !== id) return
    const leadMs = this.#leadOf(stuckMs)
    this.#log('time-resuming', { aheadMs: Math.max(0, leadMs) })
    await gate.fence()
    // The last write of the earlier run must not arrive after this one's.
    const timeoutMs = previousId === undefined ? 0 : leaseMs + this.#member.timeouts.requestTimeoutMs
    await until(runtime, { timeoutMs, everyMs: 100 }, () => round.signal.aborted)
    await round.pause()
    if (leadMs > 0)
      for await (const { entries } of this.#pages()) {
        await this.#retried(() => this.#confirm(id).then(() => this.#postpone(entries, leadMs)))
        await round.pause()
      }
    await gate.fence()
    await env.sync()
    await this.#confirm(id)
    const haveResumed = async (): Promise<boolean> => (await this.#ask({ about, leadMs })) !== undefined
    if (!(await until(runtime, resumeWait, haveResumed))) throw unavailable('a node does not answer')
    await endLoading({ router, gate }, id, {})
  }

  /** Throws unless the run `id` still owns the mark. A node that has stalled may have been replaced. */
  async #confirm(id: string): Promise<void> {
    const { env, runtime } = this.#router
    const startMs = runtime.nowMs()
    await env.catchUp()
    if (this.#markId !== id || runtime.nowMs() - startMs > leaseMs)
      throw unavailable('another node may have taken over')
  }

  /** Outlasts a failover, after which the run would otherwise begin again. */
  async #retried<T>(step: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++)
      try {
        return await step()
      } catch (error) {
        if (!(error instanceof RequestError) || tries === triesMax || this.#member.isClosed) throw error
        await this.#router.runtime.sleep(1000)
      }
  }

  async *#pages(): AsyncGenerator<EntryPage> {
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
      const page: EntryPage = await this.#retried(() => rawPage(this.#router, after!, true))
      yield page
      after = page.last
    }
  }

  async #postpone(entries: EntryPage['entries'], leadMs: number): Promise<void> {
    const puts = entries
      .map((entry) => entry.siblings ?? [entry])
      .filter((values) => values.some(({ expiresAt }) => expiresAt !== 0))
      .flat()
      .map(({ key, value, tag, expiresAt }) =>
        putOf(Buffer.from(key), Buffer.from(value), tag, storedExpiryOf(leadMs, expiresAt)),
      )
    if (puts.length > 0) await loadRecords(this.#router, puts)
  }
}

const unavailable = (message: string): RequestError => new RequestError('CASKADE_UNAVAILABLE', message)

import { CaskadeError, type CatalogHistory, hybridTimeOf, type Store } from '@caskade/engine'
import {
  aheadSpanStart,
  ClockJumps,
  coversAheadSpan,
  isAheadOfClock,
  lastStepBack,
  newTimelineId,
  withAheadSpan,
  withTimeline,
} from '@caskade/engine/internal'
import { missingAhead, type TimeReport, timelineStep } from '../strong/listing/history-time-policy.js'
import type { ClusterCatalog } from './cluster-catalog.js'
import type { NodeRequests } from './node-requests.js'

const timesRequest = Buffer.from('{"about":"history-times"}')
const requestTimeoutMs = 1000
const joinTimeoutMs = 3000
const retryMs = 50

/**
 * Maintains two lists in the cluster's catalog (shared metadata) for `ClusterHistory`. One has the change history's
 * timelines, which are its periods between cluster restarts. The other has the time spans in which commit timestamps
 * were ahead of most members' wall clocks.
 *
 * To decide whether a list needs a new entry, it asks the live members for their clocks and latest timestamps
 * (`TimeReport`). See rules 8 and 9 in docs/internals/engine/history.md.
 */
export class HistoryTimes {
  readonly #ownId: string
  readonly #node: NodeRequests
  readonly #catalog: ClusterCatalog
  readonly #startedMs: number
  #isInTimeline = false
  #joining: Promise<void> | undefined
  readonly #records: Pick<Store, 'borrowRange'>
  readonly #jumps = new ClockJumps()
  /** Monotonic time at which `recordClockLead` last compared the latest commit timestamp with the wall clock. */
  #checkedAtMs: number | undefined

  constructor(node: NodeRequests, records: Pick<Store, 'borrowRange'>, catalog: ClusterCatalog) {
    this.#node = node
    this.#catalog = catalog
    this.#ownId = newTimelineId(node.runtime)
    const { wallMs, machineMs = wallMs } = node.now
    const { clusterClock } = node
    this.#startedMs =
      Math.floor(clusterClock?.isKnown === false ? machineMs : wallMs) - (clusterClock?.startCorrectionMs ?? 0)
    this.#records = records
  }

  /** The change history's settings, or `undefined` if the history is not active. */
  get #history(): CatalogHistory | undefined {
    const history = this.#catalog.value?.history
    return history?.since ? history : undefined
  }

  /**
   * Resolves once the local catalog contains the current timeline (the change history's period since the last restart),
   * and the last step back of the clock. It records them if necessary. Call it before asking leaders for a closed timestamp.
   */
  async join(): Promise<void> {
    const history = this.#history
    if (history === undefined) return
    if (!this.#isInTimeline || history.timelines === undefined) {
      this.#joining ??= this.#join().finally(() => {
        this.#joining = undefined
      })
      await this.#joining
    }
    await this.#recordStepBack()
  }

  async #recordStepBack(): Promise<void> {
    const history = this.#history
    const step = history && lastStepBack(history, this.#node.clusterClock?.time.steps ?? [])
    if (step !== undefined)
      await this.#change((found) =>
        withAheadSpan(found, { from: aheadSpanStart(this.#records, found, step.from, this.#jumps), to: step.to }),
      )
  }

  async #join(): Promise<void> {
    for (const deadlineMs = this.#node.runtime.nowMs() + joinTimeoutMs; this.#node.runtime.nowMs() < deadlineMs;) {
      const [revision, history] = [this.#catalog.revision, this.#history]
      if (history === undefined) return
      const newest = history.timelines?.at(-1)
      const isTimeKnown = this.#node.clusterClock?.isKnown !== false
      const reports = await this.#gather()
      const replicaSets = this.#node.topology!.rows.map((configs) => configs.at(-1)!.owners)
      const step =
        !isTimeKnown || reports.some((each) => each.revision > revision)
          ? 'wait'
          : timelineStep(newest, reports, replicaSets)
      if (step === 'go on') {
        this.#isInTimeline = true
        return
      }
      if (step === 'wait') await this.#node.runtime.sleep(retryMs)
      else
        await this.#change((found) =>
          found.timelines?.at(-1)?.id === newest?.id ? withTimeline(found, { id: this.#ownId, ...step }) : found,
        )
    }
    throw new CaskadeError(
      'CASKADE_UNAVAILABLE',
      'the history cannot be read now, because too few nodes answered: try again',
    )
  }

  /**
   * If commit timestamps are ahead of most members' wall clocks, records the affected time span in the change history's
   * settings. Call this method about once a second. It asks peers for their clocks only if a timestamp is ahead of the
   * local clock.
   */
  async recordClockLead(): Promise<void> {
    if (this.#node.clusterClock?.isKnown === false) return
    const history = this.#history
    const time = history && this.#node.strong?.times.latest
    const { wallMs, monotonicMs } = this.#node.now
    this.#jumps.observe(hybridTimeOf(wallMs))
    await this.#recordStepBack()
    if (time && isAheadOfClock(time, wallMs) && !coversAheadSpan(history, { from: hybridTimeOf(wallMs), to: time })) {
      const reports = await this.#gather()
      await this.#change((found) => {
        const span = missingAhead(found, time, reports, (now) => this.#aheadSince(found, now))
        return span === undefined ? found : withAheadSpan(found, span)
      })
    }
    if (time !== 0) this.#checkedAtMs = monotonicMs
  }

  /**
   * Returns the hybrid time at which commit timestamps began to run ahead of the members' wall clocks. Normally the
   * result is the time of the previous check by `recordClockLead`. If there was no previous check, or this node's own
   * clock was ahead too, `aheadSpanStart` derives the result from the stored change history instead.
   */
  #aheadSince(history: CatalogHistory, now: number): number {
    const { wallMs, monotonicMs } = this.#node.now
    if (this.#checkedAtMs === undefined || isAheadOfClock(this.#jumps.latest, wallMs))
      return aheadSpanStart(this.#records, history, now, this.#jumps)
    return now - Math.ceil(monotonicMs - this.#checkedAtMs) * 4096
  }

  /**
   * Applies `edit` to the change history's settings in the catalog. All callers pass idempotent edits, so an uncertain
   * outcome is reported as the retryable `CASKADE_UNAVAILABLE`.
   */
  async #change(edit: (history: CatalogHistory) => CatalogHistory): Promise<void> {
    try {
      await this.#catalog.change((catalog) =>
        catalog.history?.since ? { ...catalog, history: edit(catalog.history) } : catalog,
      )
    } catch (error) {
      const { code, message } = error as CaskadeError
      throw code === 'CASKADE_UNCERTAIN' ? new CaskadeError('CASKADE_UNAVAILABLE', message) : error
    }
  }

  async #gather(): Promise<TimeReport[]> {
    const { strong } = this.#node
    if (strong === undefined) return []
    const responses = await Promise.all(
      strong.livingOthers.map((member) => this.#node.ask(member, timesRequest, requestTimeoutMs)),
    )
    const others = responses.flatMap((bytes) => (bytes?.length ? JSON.parse(Buffer.from(bytes).toString()) : []))
    return [this.#report(), ...others]
  }

  /**
   * Answers a peer's request for this node's clock, start time and latest stored timestamps (`TimeReport`). Returns
   * `undefined` for any other request.
   */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    if (!timesRequest.equals(request)) return undefined
    return Buffer.from(this.#node.clusterClock?.isKnown === false ? '' : JSON.stringify(this.#report()))
  }

  #report(): TimeReport {
    const { member, strong, now } = this.#node
    const { found, hasSavedTimeFloor } = strong!.times
    return {
      member,
      found,
      startedMs: this.#startedMs + (this.#node.clusterClock?.startCorrectionMs ?? 0),
      clockMs: Math.floor(now.wallMs),
      // A timeline is the change history's period since the cluster last restarted. This process also counts as part of
      // the current timeline if it has persisted a lower bound for its timestamps. It does that only on request, and
      // only processes in the current timeline send that request.
      isInTimeline: this.#isInTimeline || hasSavedTimeFloor,
      ownId: this.#ownId,
      revision: this.#catalog.revision,
    }
  }
}

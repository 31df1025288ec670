import { CaskadeError, type CatalogHistory, hybridTimeOf, type Store } from '@caskade/engine'
import {
  aheadSpanStart,
  ClockJumps,
  coversAheadSpan,
  isAheadOfClock,
  newTimelineId,
  withAheadSpan,
  withTimeline,
} from '@caskade/engine/internal'
import { gates, protocolOf } from '../port/protocol.js'
import { missingAhead, type TimeReport, timelineStep } from '../strong/listing/history-time-policy.js'
import type { ClusterCatalog } from './cluster-catalog.js'
import type { NodeRequests } from './node-requests.js'

const timesRequest = Buffer.from('{"about":"history-times"}')
const requestTimeoutMs = 1000
const joinTimeoutMs = 3000
const retryMs = 50

/** Keeps the timelines of a cluster in its catalog, and the spans in which times were ahead of the clocks. */
export class HistoryTimes {
  readonly #ownId: string
  readonly #node: NodeRequests
  readonly #catalog: ClusterCatalog
  readonly #startedMs: number
  #isInTimeline = false
  #joining: Promise<void> | undefined
  readonly #records: Pick<Store, 'borrowRange'>
  readonly #jumps = new ClockJumps()
  /** Of the last look at the times of the partitions. */
  #checkedAtMs: number | undefined

  constructor(node: NodeRequests, records: Pick<Store, 'borrowRange'>, catalog: ClusterCatalog) {
    this.#node = node
    this.#catalog = catalog
    this.#ownId = newTimelineId(node.runtime)
    const { wallMs, machineMs = wallMs } = node.now
    this.#startedMs = Math.floor(machineMs)
    this.#records = records
  }

  get areKept(): boolean {
    return protocolOf(this.#node.topology ?? {}) >= gates.timelines.protocol
  }

  /** `undefined`: there is nothing to keep. */
  get #history(): CatalogHistory | undefined {
    const history = this.#catalog.value?.history
    return history?.since && this.areKept ? history : undefined
  }

  /** Resolves when the catalog here has the timeline in which the cluster runs. Call it before any time is closed. */
  async join(): Promise<void> {
    const history = this.#history
    if (history === undefined || (this.#isInTimeline && history.timelines !== undefined)) return
    this.#joining ??= this.#join().finally(() => {
      this.#joining = undefined
    })
    await this.#joining
  }

  async #join(): Promise<void> {
    for (const deadlineMs = this.#node.runtime.nowMs() + joinTimeoutMs; this.#node.runtime.nowMs() < deadlineMs; ) {
      const [revision, history] = [this.#catalog.revision, this.#history]
      if (history === undefined) return
      const newest = history.timelines?.at(-1)
      const reports = await this.#gather()
      const replicaSets = this.#node.topology!.rows.map((configs) => configs.at(-1)!.owners)
      const step = reports.some((each) => each.revision > revision)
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
    throw new CaskadeError('CASKADE_UNAVAILABLE', 'too few nodes have answered, so the history waits: try again')
  }

  /** Call it about once a second. It asks the others only if a time is ahead of the clock here. */
  async recordClockLead(): Promise<void> {
    if (this.#node.clusterClock?.isKnown === false) return
    const history = this.#history
    const time = history && this.#node.strong?.times.latest
    const { wallMs, monotonicMs } = this.#node.now
    this.#jumps.observe(hybridTimeOf(wallMs))
    if (time && isAheadOfClock(time, wallMs) && !coversAheadSpan(history, { from: hybridTimeOf(wallMs), to: time })) {
      const reports = await this.#gather()
      await this.#change((found) => {
        const span = missingAhead(found, time, reports, (now) => this.#aheadSince(found, now))
        return span === undefined ? found : withAheadSpan(found, span)
      })
    }
    if (time !== 0) this.#checkedAtMs = monotonicMs
  }

  /** Since the last look, unless the clock here was ahead too, or the process has just started. */
  #aheadSince(history: CatalogHistory, now: number): number {
    const { wallMs, monotonicMs } = this.#node.now
    if (this.#checkedAtMs === undefined || isAheadOfClock(this.#jumps.latest, wallMs))
      return aheadSpanStart(this.#records, history, now, this.#jumps)
    return now - Math.ceil(monotonicMs - this.#checkedAtMs) * 4096
  }

  /** Both edits may be repeated, so an unknown outcome is only a reason to try again. */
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

  /** `undefined`: the question of the other member is about something else. */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    if (!timesRequest.equals(request)) return undefined
    return Buffer.from(this.#node.clusterClock?.isKnown === false ? '' : JSON.stringify(this.#report()))
  }

  #report(): TimeReport {
    const { member, strong, now } = this.#node
    const { found, hasNoted } = strong!.times
    return {
      member,
      found,
      startedMs: this.#startedMs + (this.#node.clusterClock?.startCorrectionMs ?? 0),
      clockMs: Math.floor(now.wallMs),
      // Only a process in the newest timeline lets others note a time.
      isInTimeline: this.#isInTimeline || hasNoted,
      ownId: this.#ownId,
      revision: this.#catalog.revision,
    }
  }
}

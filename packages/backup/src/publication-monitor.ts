import { hybridTimeOf, wallMsOf } from '@caskade/engine'
import type { Publication } from './object-name-format.js'
import { pause } from './pace.js'
import type { Source } from './source.js'

/** Maximum time by which a measurement delays a piece. One that takes longer serves a later piece. */
const waitMsMax = 500

/** Measures how far a cluster has published the writes to multi-master buckets into its history. */
export class PublicationMonitor {
  readonly #source: Source
  /** The measurements, oldest first. Each holds for the history up to `time`, or up to any later time. */
  readonly #measured: { readonly time: number; readonly publication: Publication }[] = []
  #running: Promise<void> | undefined

  constructor(source: Source) {
    this.#source = source
  }

  async refresh(signal: AbortSignal): Promise<void> {
    const done = new AbortController()
    this.#running ??= this.#measure(signal)
      // Without a measurement, the target states that its multi-master keys are older.
      .catch(() => {})
      .finally(() => {
        this.#running = undefined
      })
    await Promise.race([this.#running, pause(waitMsMax, done.signal)])
    done.abort()
  }

  async #measure(signal: AbortSignal): Promise<void> {
    const { history } = this.#source
    // The request is made after both of these times, so one wrong clock cannot overstate the result.
    const requestMs = Math.min(wallMsOf((await history.read({ signal })).end.time), this.#source.clockMs())
    const status = await history.status()
    if (!status.isOn || status.multiMaster === undefined) return
    const { unpublishedMs, unreachableNodes } = status.multiMaster
    const upTo = hybridTimeOf(requestMs - unpublishedMs)
    const { latest } = await history.read({ signal })
    if (upTo > 0) this.#measured.push({ time: latest, publication: { upTo, unreachableNodes } })
  }

  /** Returns the last measurement that holds for the history up to `time`. Successive times must not decrease. */
  at(time: number): Publication | undefined {
    const index = this.#measured.findLastIndex((each) => each.time <= time)
    if (index < 0) return undefined
    this.#measured.splice(0, index)
    return this.#measured[0]!.publication
  }
}

import { type ClockSteps, hybridTimeOf, type TimeSpan, wallMsOf } from '@caskade/engine'
import { isAheadOfClock, mergeSpans, offsetOf } from '@caskade/engine/internal'
import type { Chain } from './chain-policy.js'
import { endOfMs, isoTimeOf } from './coverage-policy.js'
import { clockStepName, type RepositoryContents, unsureName } from './object-name-format.js'
import type { Repository } from './repository.js'

/**
 * Records in the backup the "unsure" time spans: those in which a recovery point may miss writes that were acknowledged
 * before it. It also records the steps of the database's clock.
 */
export class UnsureSpanWriter {
  /** The time spans that the current series of incremental backups cannot restore exactly, with overlaps merged. */
  spans: readonly TimeSpan[]
  /** Whether the database's timestamps were ahead of this process's clock at the last `compareClocks`. */
  isAheadOfClock = false
  clockSteps: ClockSteps
  readonly #repository: Repository
  readonly #timeline: string
  /**
   * The time spans that were recorded since the database's last restart as impossible to restore exactly. They stay
   * valid if a new series of incremental backups begins.
   */
  #written: readonly TimeSpan[]
  /**
   * The hybrid timestamp at which the database's timestamps were last known not to be ahead of the wall clock. If they
   * are later found to be ahead, the span that cannot be restored exactly begins here.
   */
  #clocksAgreedUpTo: number

  constructor(
    repository: Repository,
    timeline: string,
    contents: RepositoryContents,
    chain: Chain | undefined,
    clocksAgreedUpTo: number,
  ) {
    this.#repository = repository
    this.clockSteps = contents.clockSteps
    this.#written = mergeSpans(contents.unsure.filter((span) => span.timeline === timeline))
    this.spans = chain?.unsure ?? this.#written
    this.#timeline = timeline
    this.#clocksAgreedUpTo = clocksAgreedUpTo
  }

  /**
   * Checks whether the database's latest commit timestamp (`latest`) is ahead of the wall clock (`clockMs`). If so,
   * records that the time up to `latest` cannot be restored exactly. The caller must read the clock after it has read
   * `latest`.
   */
  async compareClocks(latest: number, clockMs: number): Promise<void> {
    this.isAheadOfClock = isAheadOfClock(latest, clockMs)
    if (this.isAheadOfClock) await this.add({ from: this.#clocksAgreedUpTo, to: endOfMs(wallMsOf(latest)) })
    else this.#clocksAgreedUpTo = Math.min(latest, hybridTimeOf(clockMs))
  }

  async add(span: TimeSpan): Promise<void> {
    if (span.to <= span.from || this.#written.some(({ from, to }) => from <= span.from && span.to <= to)) return
    await this.#repository.write(unsureName(span, this.#timeline), new Uint8Array())
    this.#written = mergeSpans([...this.#written, span])
    this.spans = mergeSpans([...this.spans, span])
  }

  /** Records those of the database's steps that are new. A clone may have another offset without one. */
  async addSteps(steps: ClockSteps, time: number): Promise<void> {
    const afterMs = (): number => this.clockSteps.at(-1)?.atMs ?? 0
    for (const step of [...steps, undefined]) {
      const next = step ?? { atMs: Math.max(afterMs() + 1, wallMsOf(time)), offsetMs: offsetOf(steps) }
      if (next.atMs <= afterMs() || next.offsetMs === offsetOf(this.clockSteps)) continue
      await this.#repository.write(clockStepName(next), new Uint8Array())
      this.clockSteps = [...this.clockSteps, next]
    }
  }

  /** Explains why `time` cannot be restored exactly, or returns `undefined` if it can. */
  problemAt(time: number): string | undefined {
    const span = this.spans.find(({ from, to }) => from < time && time <= to)
    return (
      span &&
      `writes have timestamps up to ${isoTimeOf(this.clockSteps, span.to)}, which is ahead of the clock, so the moments after ` +
        `${isoTimeOf(this.clockSteps, span.from)} cannot be restored exactly. ` +
        'Check the clocks of the nodes and of the runner'
    )
  }
}

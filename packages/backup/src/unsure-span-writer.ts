import { hybridTimeOf, type TimeSpan, wallMsOf } from '@caskade/engine'
import { isAheadOfClock, mergeSpans } from '@caskade/engine/internal'
import type { Chain } from './chain-policy.js'
import { endOfMs, isoTimeOf } from './coverage-policy.js'
import { type RepositoryContents, unsureName } from './object-name-format.js'
import type { Repository } from './repository.js'

/** Notes in a target which moments may lack writes that were acknowledged before them. */
export class UnsureSpanWriter {
  /** Those that count for the chain, joined. */
  spans: readonly TimeSpan[]
  /** At the last comparison, the database had times ahead of the runner's clock. */
  isAheadOfClock = false
  readonly #repository: Repository
  readonly #timeline: string
  /** Those of this timeline, which also count for a new chain. */
  #written: readonly TimeSpan[]
  /** Up to this hybrid time it had none. */
  #clocksAgreedUpTo: number

  constructor(
    repository: Repository,
    timeline: string,
    contents: RepositoryContents,
    chain: Chain | undefined,
    clocksAgreedUpTo: number,
  ) {
    this.#repository = repository
    this.#written = mergeSpans(contents.unsure.filter((span) => span.timeline === timeline))
    this.spans = chain?.unsure ?? this.#written
    this.#timeline = timeline
    this.#clocksAgreedUpTo = clocksAgreedUpTo
  }

  /** `latest` is of a page of the history, and `clockMs` was read after that page. */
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

  /** Why the moment of this time is not offered. `undefined`: it is. */
  problemAt(time: number): string | undefined {
    const span = this.spans.find(({ from, to }) => from < time && time <= to)
    return (
      span &&
      `writes have got times up to ${isoTimeOf(span.to)}, ahead of the clock, so the moments after ${isoTimeOf(span.from)} ` +
        'cannot be restored exactly. Check the clocks of the nodes and of the runner'
    )
  }
}

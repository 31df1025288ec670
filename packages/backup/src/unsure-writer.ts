import { hybridTimeOf, isAheadOfClock, joinedSpans, type TimeSpan, wallMsOf } from '@caskade/engine'
import { endOfMs, momentText } from './coverage-policy.js'
import { unsureName } from './object-name-format.js'
import type { Repository } from './repository.js'

/** Notes in a target which moments may lack writes that were acknowledged before them. */
export class UnsureWriter {
  /** Those in the target, joined. */
  spans: readonly TimeSpan[]
  /** At the last comparison, the database had times ahead of the runner's clock. */
  isAhead = false
  readonly #repository: Repository
  /** Up to this hybrid time it had none. */
  #agreed: number

  constructor(repository: Repository, found: readonly TimeSpan[], agreed: number) {
    this.#repository = repository
    this.spans = joinedSpans(found)
    this.#agreed = agreed
  }

  /** `latest` is of a page of the history, and `clockMs` was read after that page. */
  async compareClocks(latest: number, clockMs: number): Promise<void> {
    this.isAhead = isAheadOfClock(latest, clockMs)
    if (this.isAhead) await this.add({ from: this.#agreed, to: endOfMs(wallMsOf(latest)) })
    else this.#agreed = Math.min(latest, hybridTimeOf(clockMs))
  }

  async add(span: TimeSpan): Promise<void> {
    if (span.to <= span.from || this.spans.some(({ from, to }) => from <= span.from && span.to <= to)) return
    await this.#repository.write(unsureName(span), new Uint8Array())
    this.spans = joinedSpans([...this.spans, span])
  }

  /** Why the moment of this time is not offered. `undefined`: it is. */
  problemAt(time: number): string | undefined {
    const span = this.spans.find(({ from, to }) => from < time && time <= to)
    return (
      span &&
      `writes have got times up to ${momentText(span.to)}, ahead of the clock, so the moments after ${momentText(span.from)} ` +
        'cannot be restored exactly. Check the clocks of the nodes and of the runner'
    )
  }
}

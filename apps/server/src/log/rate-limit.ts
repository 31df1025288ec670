import type { Cancel, Runtime } from '@caskade/engine/internal'

const linesMax = 10
const windowMs = 60_000

interface Window {
  lines: number
  readonly cancel: Cancel
  readonly report: (suppressed: number) => void
}

/** Admits ten lines of each kind per minute and counts the rest, so that clients cannot fill the disk with the log. */
export class RateLimit {
  readonly #runtime: Runtime
  readonly #windows = new Map<string, Window>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /**
   * Whether a line may be written. `kind` must not contain text from clients, because each kind has its own limit. If
   * lines are suppressed, `report` gets their count at the end of the minute.
   */
  admits(kind: string, report: Window['report']): boolean {
    const window = this.#windows.getOrInsertComputed(kind, () => ({
      lines: 0,
      cancel: this.#runtime.after(windowMs, () => this.#end(kind)),
      report,
    }))
    return ++window.lines <= linesMax
  }

  /** Reports all counts now, and cancels the timers. */
  close(): void {
    for (const kind of this.#windows.keys()) this.#end(kind)
  }

  #end(kind: string): void {
    const { lines, cancel, report } = this.#windows.get(kind)!
    this.#windows.delete(kind)
    cancel()
    if (lines > linesMax) report(lines - linesMax)
  }
}

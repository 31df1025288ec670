/** A position in the input: the number of records so far, and the line number of the last one. */
export interface InputPosition {
  records: number
  line: number
}

interface InFlightBatch {
  end: InputPosition
  sent: Promise<void>
  done: boolean
}

/**
 * A sliding window of in-flight import batches, used by `BatchSender`. Writes to the same key keep their input order,
 * because a batch waits for any earlier batch with that key. Every record up to `acknowledged` is stored.
 */
export class ImportWindow {
  inFlightMax: number
  #pending = 0
  readonly #byKey = new Map<string, InFlightBatch>()
  #failed: InFlightBatch | undefined
  #onSlotFree: (() => void) | undefined
  #batches: InFlightBatch[] = []
  #acknowledged: InputPosition

  constructor(inFlightMax: number, start: InputPosition) {
    this.inFlightMax = Math.max(1, inFlightMax)
    this.#acknowledged = start
  }

  get acknowledged(): InputPosition {
    return this.#acknowledged
  }

  /**
   * Waits until fewer than `inFlightMax` batches are in flight and none of them writes one of `keys`, then calls
   * `send`. Rejects if an earlier batch failed. Calls must not overlap.
   */
  async add(
    keys: ReadonlySet<string> | readonly string[],
    end: InputPosition,
    send: () => Promise<void>,
  ): Promise<void> {
    for (const key of keys) if (this.#byKey.has(key)) await this.#byKey.get(key)!.sent
    while (this.#pending >= this.inFlightMax && this.#failed === undefined)
      await new Promise<void>((resolve) => {
        this.#onSlotFree = resolve
      })
    await this.#failed?.sent
    const batch: InFlightBatch = { end, sent: Promise.resolve(), done: false }
    for (const key of keys) this.#byKey.set(key, batch)
    this.#pending++
    batch.sent = send().then(() => {
      batch.done = true
      for (const key of keys) this.#byKey.delete(key)
      this.#pending--
      this.#onSlotFree?.()
      this.#advance()
    })
    // Avoid an unhandled rejection, which would end the process. The next `add` or `finish` reports the failure.
    batch.sent.catch(() => {
      this.#failed ??= batch
      this.#onSlotFree?.()
    })
    this.#batches.push(batch)
  }

  /** Waits for all batches; rejects with the first failure. */
  async finish(): Promise<void> {
    const results = await Promise.allSettled(this.#batches.map(({ sent }) => sent))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  #advance(): void {
    while (this.#batches[0]?.done === true) this.#acknowledged = this.#batches.shift()!.end
  }
}

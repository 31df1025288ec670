import { type History, isWrite, type Operation } from './history.js'

/** Whether `later` may have replaced the sibling that `write` has written. */
const mayReplace = (later: Operation, write: Operation): boolean =>
  later.replacesAll
    ? write.beganAtMs <= later.endedAtMs && !write.seen.includes(later.value)
    : later.seen.includes(write.value)

/** Indexes the writes of one key, and decides whether they explain what a read returned. */
export class KeyHistory {
  readonly operations: readonly Operation[]
  readonly #writes: readonly Operation[]
  readonly #byValue = new Map<string, Operation>()
  readonly #clockErrorMaxMs: number

  constructor(operations: readonly Operation[], { clockErrorMaxMs }: Pick<History, 'clockErrorMaxMs'>) {
    this.operations = operations
    this.#writes = operations.filter(isWrite)
    for (const write of this.#writes) if (write.kind === 'put') this.#byValue.set(write.value, write)
    this.#clockErrorMaxMs = clockErrorMaxMs
  }

  writeOf(value: string): Operation | undefined {
    return this.#byValue.get(value)
  }

  /**
   * Whether the result of `read` is consistent with `write`. It is if the result contains the written value, or if that
   * value may have expired or been overwritten. The result must then also be consistent with the overwriting write.
   */
  accountsFor(read: Operation, write: Operation, visited = new Set<Operation>()): boolean {
    if (write.kind === 'put' && (read.values.includes(write.value) || this.#mayHaveExpired(write, read.endedAtMs)))
      return true
    if (visited.has(write)) return false
    visited.add(write)
    if (write.bucket.rule === 'lww') return this.#lwwAccountsFor(read, write)
    if (write.kind === 'delete') return true
    return this.#writes.some(
      (later) =>
        later.outcome !== 'failed' &&
        later.beganAtMs <= read.endedAtMs &&
        mayReplace(later, write) &&
        this.accountsFor(read, later, visited),
    )
  }

  /**
   * Whether `read` is consistent with `write` under last-write-wins. A returned value must have a timestamp at least as
   * late as the write's. An empty result needs a deletion or an expired value with such a timestamp.
   */
  #lwwAccountsFor(read: Operation, write: Operation): boolean {
    const preferred = (other: Operation) =>
      other.timestampMs === undefined || write.timestampMs === undefined || other.timestampMs >= write.timestampMs
    if (read.values.length > 0) {
      if (read.timestampMs !== undefined && write.timestampMs !== undefined)
        return read.timestampMs >= write.timestampMs
      return read.values.some((value) => {
        const shown = this.#byValue.get(value)
        return shown !== undefined && preferred(shown)
      })
    }
    if (write.kind === 'delete') return true
    return this.#writes.some(
      (other) =>
        other.outcome !== 'failed' &&
        other.beganAtMs <= read.endedAtMs &&
        (preferred(other) || other.contested) &&
        (other.kind === 'delete' || this.#mayHaveExpired(other, read.endedAtMs)),
    )
  }

  #mayHaveExpired({ expiresAtMs }: Operation, atMs: number): boolean {
    return expiresAtMs <= atMs + this.#clockErrorMaxMs
  }
}

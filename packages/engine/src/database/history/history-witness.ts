import type { Witness, Witnesses } from '../../io/storage.js'

/**
 * How far the readers of the history (change log) had got in the previous process, as two hybrid timestamps. That
 * process left them in shared memory, through `HistoryWitness`.
 */
export interface WitnessedTimes {
  /**
   * Upper bound on the timestamps of all cursors that the previous process gave to readers. `undefined` if that process
   * ran a release that does not record this bound.
   */
  readonly closed: number | undefined
  /**
   * Timestamp of the latest commit that a history (change log) reader may have received. If recovery does not find that
   * commit in the store, writes have been lost.
   */
  readonly commit: number
}

const separator = '+'

/**
 * Records how far history readers have read, in two shared memory cells (*witnesses*) that survive a process crash but
 * not a reboot. The next process uses them to detect lost writes and to resume its timestamps.
 */
export class HistoryWitness {
  /**
   * Names this object's shared memory. It is stored in the manifest, so that the next process can find that memory.
   * Empty if this system does not support such memory.
   */
  readonly id: string
  #commit: Witness | undefined
  #closed: Witness | undefined
  /**
   * The highest cursor timestamp (`closed`) and commit timestamp given to history readers so far. Reads may finish in
   * any order, so the maximum is tracked here to keep the values in shared memory from decreasing.
   */
  readonly #times = { closed: 0, commit: 0 }

  constructor(witnesses: Witnesses | undefined) {
    this.#commit = witnesses?.create()
    this.#closed = this.#commit && witnesses?.create()
    this.id = [this.#commit, this.#closed].flatMap((each) => each?.id ?? []).join(separator)
  }

  recordClosed(time: number): void {
    this.#times.closed = Math.max(this.#times.closed, time)
    this.#closed?.set(this.#times.closed)
  }

  recordCommit(time: number): void {
    this.#times.commit = Math.max(this.#times.commit, time)
    this.#commit?.set(this.#times.commit)
  }

  /** Closes the shared memory cells. Their values remain for the next process to read. */
  close(): void {
    this.#commit?.close()
    this.#closed?.close()
    this.#commit = this.#closed = undefined
  }

  /**
   * Reads the timestamps that a previous process left in shared memory. Returns `undefined` if that memory is gone, in
   * which case a power loss may have dropped writes.
   */
  static read(witnesses: Witnesses | undefined, id: string): WitnessedTimes | undefined {
    const [commitId, closedId] = id.split(separator)
    // If this store is a copy, the original may still be running and updating both values. Read `closed` first, so that
    // `commit` is at least as recent as `closed`.
    const closed = closedId === undefined ? undefined : witnesses?.read(closedId)
    const commit = witnesses?.read(commitId!)
    return commit === undefined ? undefined : { closed, commit }
  }

  static remove(witnesses: Witnesses | undefined, id: string | undefined): void {
    if (id) for (const each of id.split(separator)) witnesses?.remove(each)
  }
}

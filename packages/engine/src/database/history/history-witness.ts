import type { Witness, Witnesses } from '../../io/storage.js'

/** What the process before has left. Both are hybrid times. */
export interface WitnessedTimes {
  /** No cursor has a later time. Absent: the process was of a release that does not tell it. */
  readonly closed: number | undefined
  /** Of the latest commit that a reader may have got. Files that lack it have gone back. */
  readonly commit: number
}

const separator = '+'

/** Tells the next process how far readers have come, if this one is killed. It does not outlast a restart of the machine. */
export class HistoryWitness {
  /** For the manifest. Empty: this system has no witnesses. */
  readonly id: string
  #commit: Witness | undefined
  #closed: Witness | undefined
  /** Reads may end in any order, and these only rise. */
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

  /** The testimony stays. */
  close(): void {
    this.#commit?.close()
    this.#closed?.close()
    this.#commit = this.#closed = undefined
  }

  /** `undefined`: it is gone, so the machine may have lost writes. */
  static read(witnesses: Witnesses | undefined, id: string): WitnessedTimes | undefined {
    const [commitId, closedId] = id.split(separator)
    // In this order, since the original of a copy may still be running.
    const closed = closedId === undefined ? undefined : witnesses?.read(closedId)
    const commit = witnesses?.read(commitId!)
    return commit === undefined ? undefined : { closed, commit }
  }

  static remove(witnesses: Witnesses | undefined, id: string | undefined): void {
    if (id) for (const each of id.split(separator)) witnesses?.remove(each)
  }
}

import { CaskadeError } from '../errors/errors.js'
import type { Snapshot } from '../interface/store.js'

/** Tracks the open snapshots of one store. `T` is the read view: the backend's state that reads at a snapshot need. */
export class OpenSnapshots<T> {
  readonly #open = new Map<Snapshot, T>()
  readonly #onClose: (view: T) => void

  constructor(onClose: (view: T) => void = () => {}) {
    this.#onClose = onClose
  }

  open(sequence: number, view: T): Snapshot {
    const snapshot = new OpenSnapshot(sequence, this, () => {
      this.#open.delete(snapshot)
      this.#onClose(view)
    })
    this.#open.set(snapshot, view)
    return snapshot
  }

  /** Returns the snapshot's read view. Throws if the snapshot is closed or belongs to another store. */
  readViewOf(snapshot: Snapshot): T {
    const view = this.#open.get(snapshot)
    if (view !== undefined) return view
    if (!(snapshot instanceof OpenSnapshot && snapshot.owner === this))
      throw new TypeError('the snapshot belongs to another store: use one from snapshot() of this store')
    throw new CaskadeError('CASKADE_CLOSED', 'this snapshot is closed: take a new one')
  }

  closeAll(): void {
    for (const snapshot of [...this.#open.keys()]) snapshot.close()
  }
}

class OpenSnapshot implements Snapshot {
  readonly sequence: number
  readonly owner: unknown
  #release: (() => void) | undefined

  constructor(sequence: number, owner: unknown, release: () => void) {
    this.sequence = sequence
    this.owner = owner
    this.#release = release
  }

  close(): void {
    const release = this.#release
    this.#release = undefined
    release?.()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }
}

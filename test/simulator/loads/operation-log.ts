import type { Operation } from '@caskade/cluster/internal/checking'

/** The operations of all clients of a run, in the order of their beginnings. */
export class OperationLog {
  readonly operations: Operation[] = []
  #issued = 0

  nextId(): number {
    return ++this.#issued
  }

  /** Removes and returns all operations after the first `count`, which are examined separately. */
  takeAfter(count: number): Operation[] {
    return this.operations.splice(count)
  }
}

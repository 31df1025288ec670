/** The clock by which the records of a store expire. It stands still during a script or an EXEC, so that no key expires between two commands. */
export class StoreClock {
  frozenAt: number | undefined
  readonly now: () => number

  constructor(clock: () => number) {
    // The time of a partition may be ahead of the clock. The store would keep it, and bring it to all other partitions.
    this.now = () => (this.frozenAt === undefined ? clock() : Math.min(this.frozenAt, clock()))
  }
}

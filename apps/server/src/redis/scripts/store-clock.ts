/**
 * The clock by which a store's records expire. It is frozen during a script or an EXEC, so that no key expires between
 * two commands.
 */
export class StoreClock {
  frozenAt: number | undefined
  readonly now: () => number

  constructor(clock: () => number) {
    // Never run ahead of the real clock. `frozenAt` may be a partition's time, which can be ahead, and the store would
    // retain that time and apply it to all other partitions.
    this.now = () => (this.frozenAt === undefined ? clock() : Math.min(this.frozenAt, clock()))
  }
}

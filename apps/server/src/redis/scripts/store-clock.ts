/**
 * The clock by which a store's records expire. It is frozen during a script or an EXEC, so that no key expires between
 * two commands.
 */
export class StoreClock {
  frozenAt: number | undefined
  readonly now: () => number

  constructor(clock: () => number) {
    // Never return a time later than the real clock. `frozenAt` may come from one partition's clock, which can be
    // ahead. All partitions share the store, whose time never goes back, so their keys would otherwise expire too
    // early.
    this.now = () => (this.frozenAt === undefined ? clock() : Math.min(this.frozenAt, clock()))
  }
}

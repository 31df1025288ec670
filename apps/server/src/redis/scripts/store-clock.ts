/**
 * The clock by which a store's records expire. It is frozen during a script or an EXEC, so that no key expires between
 * two commands.
 */
export class StoreClock {
  frozenAt: number | undefined
  readonly now: () => number

  constructor(clock: () => number) {
    // Never run ahead of the real clock. `frozenAt` may come from one partition's clock, which can be ahead. The
    // store's time never goes back, so the store would then also expire the keys of all other partitions too early.
    this.now = () => (this.frozenAt === undefined ? clock() : Math.min(this.frozenAt, clock()))
  }
}

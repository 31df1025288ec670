/** The clock by which the records of a store expire. It stands still during a script, so that no key expires between two commands. */
export class StoreClock {
  stoppedAt: number | undefined
  readonly now: () => number

  constructor(clock: () => number) {
    this.now = () => this.stoppedAt ?? clock()
  }
}

/** While it has clients, a leader changes at most so many partitions at a time. */
const stepsMax = 64
/** It leaves out at most so many plans in succession, so that a cluster that is always busy gets done too. */
const pausesMax = 5

/**
 * How many planned changes of owners and leaders a leader begins at a time. A change of leaders takes a dozen turns of
 * several nodes, during which the partition answers nothing. So it should not begin while those turns are long, for example
 * because of the changes before it.
 */
export class PlannedPace {
  /** Commands have run here between the last two plans. */
  hasClients = false
  #commands = 0
  #slowAnswers = 0
  #pauses = 0

  /** Call it for each plan, with the counts since the start: of commands that have run here, and of late heartbeats. */
  next({ commands, slowAnswers }: { readonly commands: number; readonly slowAnswers: number }): number {
    this.hasClients = commands > this.#commands
    const isSlow = slowAnswers > this.#slowAnswers
    this.#commands = commands
    this.#slowAnswers = slowAnswers
    if (this.hasClients && isSlow && this.#pauses++ < pausesMax) return 0
    this.#pauses = 0
    return this.hasClients ? stepsMax : Number.POSITIVE_INFINITY
  }
}

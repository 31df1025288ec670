import { inFile } from './strong-bugs.js'

const clock = inFile('cluster-clock.js')

/**
 * Deliberate bugs that show only if a node's clock jumps twice in a row. The randomized test `runClockHistory` must
 * find each.
 */
export const clockJumpBugs = {
  'a second jump replaces the correction of the first': clock('this.correctionMs - jumpMs', '-jumpMs'),
  'a jump is not cancelled while the previous one is unconfirmed': clock(
    'this.isGuarded && this.isKnown',
    'this.isGuarded && this.unconfirmedSinceMs === undefined',
  ),
  'only the first jump discards the readings of other clocks': inFile('health.js')(
    'jumps === this.#jumps',
    'jumps === this.#jumps || this.#jumps > 0',
  ),
}

/** Deliberate bugs in the handling of gray failures. The simulator must find each. */
export const healthBugs = {
  'an unfit node counts as a spare': inFile('cluster-overview.js')('isFit(liveness.fitness, number)', 'true'),
  'a warming node gets its partitions back': inFile('partition-config-policy.js')(
    'fitness?.isWarming(to) !== true',
    'true',
  ),
  'a starting node believes its clock': inFile('clock-comparison.js')(
    'this.#fallBack(topology, readings, nowMs)',
    'clock.trust()',
  ),
}

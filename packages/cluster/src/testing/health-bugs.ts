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

const [comparison, policy] = [inFile('clock-comparison.js'), inFile('clock-policy.js')]

/** Deliberate bugs in the start of a node with a wrong clock. The randomized test `runRestartHistory` must find each. */
export const clockRestartBugs = {
  'a request makes the node trust its clock': inFile('health.js')('presentMembers(topology()).size < 3', 'true'),
  'a request uses the guess before peers can answer': inFile('health.js')('if (this.awaitsTime(now))', 'if (false)'),
  'a request that needs a peer does not wait': inFile('health.js')('!needsPeer || !this.lacksPeerTime', 'true'),
  'a request that needs no peer waits for one': inFile('health.js')('!needsPeer || !this.lacks', '!this.lacks'),
  "a guess ignores the peer's clock": comparison('clock.guessCorrectionMs = correctionMs', 'void 0'),
  'two clocks that differ serve no request': comparison('hasWaited(this.#reachesPeerSinceMs)', 'false'),
  'a node keeps a time that its journal has overtaken': comparison('this.#catchUpWithJournal(readings)', 'void 0'),
  'a journal that is slightly ahead rules out the right clock': policy('Math.min(journalLeadMaxMs, leadMs)', '0'),
  'the earlier clock wins although it predates the journal': policy('ms >= minMs - toleranceMs', 'true'),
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

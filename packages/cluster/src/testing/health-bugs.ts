import { inFile } from './strong-bugs.js'

/** Deliberate bugs in the handling of gray failures. The simulator must find each. */
export const healthBugs = {
  'an unfit node counts as a spare': inFile('cluster-overview.js')('isFit(alive.fitness, node)', 'true'),
  'a warming node gets its partitions back': inFile('row-policy.js')('fitness?.isWarming(to) !== true', 'true'),
  'a starting node believes its clock': inFile('clock-comparison.js')(
    'this.#fallBack(topology, readings, nowMs)',
    'clock.trust()',
  ),
}

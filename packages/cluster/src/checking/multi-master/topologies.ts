import type { Checker, TopologySighting, Violation } from './history.js'

/** Checks that all nodes saw the same topology for each epoch. */
export const topologies: Checker = (history) => {
  const violations: Violation[] = []
  const epochs = new Map<number, TopologySighting>()
  for (const sighting of history.topologies) {
    const first = epochs.get(sighting.epoch)
    if (first === undefined) epochs.set(sighting.epoch, sighting)
    else if (first.digest !== sighting.digest)
      violations.push({
        checker: 'topologies',
        message: `nodes ${first.node} and ${sighting.node} have different topologies of epoch ${sighting.epoch}`,
        operations: [],
      })
  }
  return { violations }
}

import { setImmediate as nextTurn } from 'node:timers/promises'
import { StrongLoad } from '../../testing/strong-load.js'

let load: StrongLoad | undefined

/**
 * Measures the cost per operation at one of the replicas, of which member 1 is the leader. The replicas have journals
 * and stores on disk, but no network.
 */
const costOf = (member: number, writes: boolean) => async () => {
  load ??= await StrongLoad.start()
  const results: number[] = []
  for (let i = 0; i < 300; i++) {
    results.push(load.measure(writes, 20)[member - 1]!)
    // Yield to the event loop, as a server does, so that the stores see their background jobs finish.
    await nextTurn()
  }
  // Drop the first samples, which include JIT warm-up.
  return results.slice(50)
}

export const costs = {
  'strong get, leader, N=3': costOf(1, false),
  'strong put, leader, N=3': costOf(1, true),
  'strong put, follower, N=3': costOf(2, true),
}

import { setImmediate as nextTurn } from 'node:timers/promises'
import { MultiMasterLoad } from '../testing/multi-master-load.js'

let load: MultiMasterLoad | undefined

/**
 * Returns a benchmark that measures the cost of one get or put, summed over all nodes. With `atMinter`, the request is
 * sent directly to the replica that coordinates the key's writes.
 */
const costOf = (type: 'get' | 'put', atMinter: boolean) => async () => {
  load ??= await MultiMasterLoad.start()
  const results: number[] = []
  for (let i = 0; i < 60; i++) {
    results.push(load.measure(type, atMinter, 6))
    // Yield to the event loop, as a server would, so that the stores can process their finished background jobs.
    await nextTurn()
  }
  // The first measurements include JIT compilation.
  return results.slice(20)
}

export const costs = {
  'multi-master get, 8 nodes, through any': costOf('get', false),
  'multi-master get, 8 nodes, at the minter': costOf('get', true),
  'multi-master put, 8 nodes, through any': costOf('put', false),
  'multi-master put, 8 nodes, at the minter': costOf('put', true),
}

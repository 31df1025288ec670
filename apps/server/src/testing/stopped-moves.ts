import { expect } from 'vitest'
import type { Clients } from './nested-buckets.js'

/**
 * Stops the node's move before a step, once `keysMoved` keys have moved, until `resume` is called. The first window has
 * 256 keys.
 */
export function stopBefore({ server }: Pick<Clients, 'server'>, step: 'hold' | 'switch' | 'end', keysMoved = 1) {
  const { bucketSettings, localMember } = server.clusterParts!
  const changeTopology = bucketSettings.changeTopology.bind(bucketSettings)
  const [reached, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  bucketSettings.changeTopology = async (change) => {
    if (change.type === 'keyMove' && change.step === step && localMember.buckets!.move!.keysMoved >= keysMoved) {
      reached.resolve()
      await resumed.promise
    }
    return changeTopology(change)
  }
  return { reached: reached.promise, resume: resumed.resolve }
}

export const ended = ({ server }: Clients): Promise<void> =>
  expect.poll(() => server.clusterParts!.localMember.buckets?.move, { timeout: 60_000, interval: 20 }).toBeUndefined()

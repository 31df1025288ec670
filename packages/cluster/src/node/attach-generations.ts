import type { MemberNumber } from '../port/identity.js'
import { messageType } from '../wire/message-type.js'
import type { BootNumber } from './boot-number.js'
import { type GenerationDeps, GenerationExchange } from './generation-exchange.js'
import type { MultiMasterNode } from './multi-master-node.js'
import { bucketsHitByPowerLoss } from './power-loss-policy.js'

type Options = Pick<
  GenerationDeps,
  'self' | 'store' | 'random' | 'intervalMs' | 'fsync' | 'hadPowerLoss' | 'onOldCopy'
> & {
  readonly boot: BootNumber
}

/**
 * Creates the `GenerationExchange` of a member, and connects it to the fences, epochs and loss reports of its buckets.
 *
 * @throws the store's errors
 */
export function attachGenerations(node: MultiMasterNode, { boot, ...options }: Options): GenerationExchange {
  const { self, store } = options
  const { repair, epoch } = node
  // The store cannot tell whether a process of release 0.5.0 has lost power, but the journal can.
  if (options.hadPowerLoss && store.forgotWrites === undefined) node.unverified.addAll()
  const hadPowerLoss = options.hadPowerLoss || store.forgotWrites === true
  const onPowerLoss = (members: ReadonlySet<MemberNumber>): void => {
    for (const partition of node.topology.claim.keys())
      repair.losses.report(
        partition,
        bucketsHitByPowerLoss(node.topology, partition, self, members),
        'a write quorum of the multi-master replicas has lost power',
      )
  }
  const onFoldedEpoch = (): void => {
    for (const [partition, replicas] of node.topology.claim.entries())
      repair.losses.report(
        partition,
        replicas.includes(self) ? node.topology.buckets : [],
        'a node that runs on an old copy of its data accepted multi-master writes while it was cut off and its ' +
          'clock was behind',
      )
  }
  const generations = new GenerationExchange({
    ...options,
    hadPowerLoss,
    topology: () => node.topology,
    send: node.send,
    hasRestarted: boot.hasRestarted,
    counters: () => ({ boot: boot.value, mintingEpoch: epoch.epoch }),
    fenceMs: (now) => repair.fenceClock.at(now.monotonicMs),
    onSeen(mintingEpoch, fenceMs, now) {
      if (epoch.onSeenByPeer(mintingEpoch)) onFoldedEpoch()
      repair.fenceClock.raise(fenceMs, now.monotonicMs)
    },
    onUnfencedWrites: (stampMs, member) => repair.onUnfencedWrites(stampMs, member),
    hasForeignRecords: () => repair.hasForeignRecords,
    onPowerLoss,
  })
  if (hadPowerLoss) onPowerLoss(new Set([self]))
  repair.fenceClock.raise(generations.storedFenceMs)
  node.local.beforeFirstWrite = (stampMs) => generations.beforeWrite(stampMs)
  node.holdRequestsWhile((now) => generations.isChecking(now))
  node.register([messageType.generation], generations)
  return generations
}

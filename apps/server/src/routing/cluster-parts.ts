import { commandKind } from '../keyspace/forwarded-command-format.js'
import { BucketSettingsWriter } from './buckets/bucket-settings.js'
import { LocalMember, type MemberOptions } from './member/local-member.js'
import { SpaceCheck } from './member/space-check.js'
import { BucketKeys } from './multi-master/bucket-keys.js'
import { BucketListing } from './multi-master/bucket-listing.js'
import { BucketPages } from './multi-master/bucket-pages.js'
import { ConditionalLeader } from './multi-master/conditions/conditional-leader.js'
import { conditionalWriteKind } from './multi-master/conditions/conditional-write-format.js'
import { ConditionalWrites } from './multi-master/conditions/conditional-writes.js'
import { ReadOnlyCommands } from './multi-master/conditions/read-only-commands.js'
import { Reservations } from './multi-master/conditions/reservations.js'
import { registerCatchUpHandler } from './multi-master/copy-tracker.js'
import { BucketIndexes } from './multi-master/indexes/bucket-indexes.js'
import { MultiMaster } from './multi-master/multi-master.js'
import { ClusterScans } from './strong/cluster-scans.js'
import { LeaderExecutor } from './strong/leader-executor.js'
import { Partitions } from './strong/partitions.js'
import { ReplyLanes } from './strong/reply-lanes.js'

/**
 * The objects of a node's cluster side. Only the router and the layers above it see all of them. Each object names the
 * others that it uses in its constructor's type, and the subfolders of `routing/` cannot import this file.
 */
export interface ClusterParts {
  readonly localMember: LocalMember
  readonly space: SpaceCheck
  readonly leader: LeaderExecutor
  readonly partitions: Partitions
  readonly lanes: ReplyLanes
  readonly scans: ClusterScans
  readonly multiMaster: MultiMaster
  readonly bucketKeys: BucketKeys
  readonly bucketPages: BucketPages
  readonly listing: BucketListing
  readonly bucketIndexes: BucketIndexes
  readonly conditionalLeader: ConditionalLeader
  readonly conditionalWrites: ConditionalWrites
  readonly readOnlyCommands: ReadOnlyCommands
  readonly bucketSettings: BucketSettingsWriter
  /** Stops the background work, and closes the cluster node. */
  close(): Promise<void>
}

/** Creates and connects the objects, each from earlier ones. The caller must then set `localMember.node`. */
export function wireCluster(options: MemberOptions): ClusterParts {
  const localMember = new LocalMember(options)
  const space = new SpaceCheck(localMember)

  const leader = new LeaderExecutor(localMember)
  const partitions = new Partitions({ localMember, leader })
  const lanes = new ReplyLanes(options.partitionCount)
  const scans = new ClusterScans(localMember)

  const multiMaster = new MultiMaster(localMember)
  const bucketKeys = new BucketKeys({ localMember, multiMaster })
  const bucketPages = new BucketPages({ localMember, multiMaster })
  const listing = new BucketListing({ localMember, scans, bucketPages })
  const bucketIndexes = new BucketIndexes({ localMember, multiMaster, bucketPages })
  const reservations = new Reservations(localMember)
  const conditionalLeader = new ConditionalLeader({ localMember, multiMaster, leader, reservations })
  const conditionalWrites = new ConditionalWrites({ localMember, bucketKeys, conditionalLeader })
  const readOnlyCommands = new ReadOnlyCommands({ localMember, multiMaster, leader })

  const bucketSettings = new BucketSettingsWriter({ localMember, space, partitions, scans, multiMaster, bucketKeys })

  registerCatchUpHandler(localMember)

  // Calls from earlier objects to later ones.
  localMember.catalogListeners.push(() => bucketSettings.onTopology())
  leader.requestHandlers.set(conditionalWriteKind, (bytes, from, id) => conditionalWrites.onRequest(bytes, from, id))
  leader.commandHandlers
    .set(commandKind.reservation, (store, command, partition) => reservations.run(store, command, partition))
    .set(commandKind.inLane, (store, command, partition) =>
      lanes.run(store, command, partition, (inner) => leader.runLocally(store, inner, partition)),
    )

  return {
    localMember,
    space,
    leader,
    partitions,
    lanes,
    scans,
    multiMaster,
    bucketKeys,
    bucketPages,
    listing,
    bucketIndexes,
    conditionalLeader,
    conditionalWrites,
    readOnlyCommands,
    bucketSettings,
    close() {
      bucketSettings.close()
      return localMember.close()
    },
  }
}

import { storedProtocol, storedTopology, storeTopology } from '../coordination/topology-exchange.js'
import { publishesChanges } from '../multi-master/changes/change-feed.js'
import { owedResetName } from '../multi-master/changes/mark-format.js'
import type { NodeId } from '../port/identity.js'
import { lowestProtocol, lowestProtocolRelease, storedProtocols } from '../port/protocol.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { addressFrom } from './address.js'
import { type FormatGate, formatFor } from './format-gate.js'
import type { HandshakeError } from './handshake.js'
import type { NodeStores } from './node-stores.js'
import type { PeerTransport } from './peer-transport.js'

/*
 * Migrates the directory of a member whose cluster uses a protocol that this release no longer speaks. Every step can
 * be repeated, and the last one marks the migration as done, so a crash makes the next start begin again. See
 * docs/internals/cluster/peer-formats.md#migration-at-open.
 */

export interface MigratedMember {
  readonly id: NodeId
  readonly transport: Pick<PeerTransport, 'identify' | 'clusterId'>
  /** The state store is open. */
  readonly stores: Pick<NodeStores, 'state' | 'stateStore'>
  readonly formats: Pick<FormatGate, 'raise'>
  /** Opens the journal and the record store, and raises the journal's version. */
  openDisk(): Promise<void>
}

/**
 * Calls `openDisk`, with the steps of a migration around it if the directory needs one.
 *
 * @throws RangeError if a member still runs an older release. The directory is then unchanged for that release.
 */
export async function openMigrated(member: MigratedMember): Promise<void> {
  const [state, engine] = [member.stores.state!, member.stores.stateStore!]
  const topology = storedTopology(state)
  const protocol = topology === undefined ? lowestProtocol : storedProtocol(state)
  if (topology === undefined || protocol >= lowestProtocol) return member.openDisk()
  await refuseBesideOldMembers(member, topology)
  // Older releases open this store first, so from here on they change no file.
  await engine.raiseFormat(formatFor(lowestProtocol))
  await member.openDisk()
  await member.formats.raise(lowestProtocol)
  // The history lacks the earlier changes of multi-master buckets, so their readers must start over.
  if (protocol < storedProtocols.publishedChanges && topology.buckets.length > 0 && publishesChanges(topology))
    state.putMeta(owedResetName, new Uint8Array())
  storeTopology(state, topology)
  await engine.sync()
}

/** A member that does not answer is no obstacle: it migrates when it returns. */
async function refuseBesideOldMembers({ id: self, transport }: MigratedMember, topology: Topology): Promise<void> {
  const others = [...presentMembers(topology).values()].filter(({ id }) => id !== self)
  const hellos = await Promise.all(
    others.map(({ address }) => transport.identify(addressFrom(address)!).catch(({ hello }: HandshakeError) => hello)),
  )
  for (const [i, hello] of hellos.entries())
    if (hello !== undefined && hello.clusterId === transport.clusterId && hello.lowest < lowestProtocol)
      throw new RangeError(
        `this cluster uses protocol ${hello.lowest}, and node ${others[i]!.number} runs an older release: ` +
          `finish the upgrade with ${lowestProtocolRelease}, or stop all nodes and start them with this release. ` +
          'This node is unchanged, and can go back to its earlier release',
      )
}

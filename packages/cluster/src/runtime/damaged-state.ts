import { randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { mkdir, open, readdir, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Store } from '@caskade/engine'
import { lazyImport, type Runtime, sleepUnless } from '@caskade/engine/internal'
import { storedIdentity, wasWiped } from '../node/identity-store.js'
import { canRunWithout } from '../node/node-info.js'
import { entriesPartition, type ReplicaStore } from '../store/replica-store.js'
import { StoreError } from '../store/store-error.js'
import { treatmentOf } from '../store/store-error-policy.js'
import { storeFile } from '../store/store-file.js'
import { type Address, addressFrom, addressText } from './address.js'
import type { ClusterFinderOptions } from './cluster-finder.js'
import { discoverNodes } from './join-list.js'
import { timeName } from './kept-records.js'
import { type MemberMarker, readMemberMarker, writeMemberMarker } from './member-marker.js'
import { noopSink, PeerTransport, type PeerTransportOptions } from './peer-transport.js'

const loadTopologyExchange = lazyImport(() => import('../coordination/topology-exchange.js'))

/*
 * A member whose state store (its identity, votes and multi-master data) is corrupt has forgotten its votes and
 * promises, so it must not continue as that member. It moves all its files aside, and rejoins like a wiped node.
 */

/** Thrown when the node's state store is corrupt or has lost data. */
export class DamagedStateError extends StoreError {
  constructor(directory: string, reason: string) {
    super('CASKADE_CORRUPTION', `the state of this node in ${join(directory, 'node')} is damaged (${reason})`)
  }
}

export interface DamagedStateOptions extends ClusterFinderOptions {
  readonly runtime?: Runtime | undefined
  readonly directory: string
  readonly recordsDirectory?: string | undefined
  readonly advertise?: Address
  readonly connect?: PeerTransportOptions['connect']
}

const runbook = 'see "caskade manual runbooks/damaged-member.md"'
const retryMs = 500
const essentialMetaNames = [
  'topology',
  'boot',
  'founding',
  'given-up',
  'acceptor-promised',
  'acceptor-accepted',
  'minting-epoch',
  'fenced',
  'generations',
]

/**
 * Opens and validates the state store, and throws a `DamagedStateError` if it is corrupt or has lost data. `openState`
 * returns `undefined` if there is no such store.
 */
export async function checkState(
  directory: string,
  marker: MemberMarker | undefined,
  openState: () => Promise<{ engine: Store; state: ReplicaStore } | undefined>,
): Promise<void> {
  if (marker?.step === 'moving')
    throw new DamagedStateError(directory, 'the node crashed while it was moving its damaged state to lost/')
  let reason: string | undefined
  try {
    const stores = await openState()
    // A repair of the state store may have lost data. If this node is the cluster's only member, keep using the store
    // anyway, because no other node knows its votes or has its records.
    if (stores?.engine.healing?.wasRepaired === true && (await isOnlyMember(marker, stores.state))) {
      // Index entries may be lost too, so they are built again.
      stores.state.dropPartition(entriesPartition)
      await stores.engine.sync()
      return await stores.engine.healing.forgetRepair()
    }
    reason = damageOf(marker?.step === 'moved' ? undefined : marker, stores)
  } catch (error) {
    if (treatmentOf(error) !== 'heal') throw error
    reason = (error as Error).message
  }
  if (reason !== undefined) throw new DamagedStateError(directory, reason)
}

async function isOnlyMember(marker: MemberMarker | undefined, state: ReplicaStore): Promise<boolean> {
  if (storedIdentity(state) === undefined || (marker?.addresses.length ?? 0) > 0) return false
  const { storedTopology } = await loadTopologyExchange()
  return storedTopology(state)?.members.filter((member) => member.state !== 'removed').length === 1
}

function damageOf(
  marker: MemberMarker | undefined,
  stores: { engine: Store; state: ReplicaStore } | undefined,
): string | undefined {
  if (stores === undefined) return marker && 'it is missing'
  const { engine, state } = stores
  if (engine.healing?.wasRepaired === true) return 'a repair has changed it'
  for (const name of essentialMetaNames) state.getMeta(name)
  if (marker === undefined || wasWiped(state)) return undefined
  if (storedIdentity(state) === undefined) return 'its identity is missing'
  return engine.stats().sequence < marker.sequence ? 'it has lost writes that were synced' : undefined
}

/**
 * Returns the `--join` addresses together with the member addresses in the `MEMBER` file (`marker`), without
 * duplicates.
 */
export function knownAddresses(list: readonly Address[], marker: MemberMarker | undefined): readonly Address[] {
  const texts = new Set([...list.map(addressText), ...(marker?.addresses ?? [])])
  return [...texts].flatMap((text) => addressFrom(text) ?? [])
}

/**
 * Waits until the cluster serves all records without this corrupt member, then moves the member's files to the
 * directory `lost/member`. Throws `CASKADE_CORRUPTION` if no other member's address is known, or if the option
 * `recordsDirectory` is not set.
 */
export async function setMemberAside(options: DamagedStateOptions, damage: DamagedStateError): Promise<void> {
  const { directory, recordsDirectory, sink } = options
  const marker = readMemberMarker(directory) ?? { addresses: [], sequence: 0 }
  const addresses = knownAddresses(options.join, marker)
  if (recordsDirectory === undefined || addresses.length === 0)
    throw new StoreError(
      'CASKADE_CORRUPTION',
      `${damage.message}, and the node knows no other member from which to recover: ${runbook}`,
    )
  const aside = join(recordsDirectory, 'lost', 'member')
  if (marker.step !== 'moving') {
    sink.event('state-damaged', { message: damage.message })
    await untilClusterRunsWithout(
      options,
      marker,
      addresses,
      `its state is damaged, and it is waiting until the cluster works without it: ${damage.message}; ${runbook}`,
    )
    // If `lost/member` exists from an earlier corruption, rename it instead of overwriting it. It may hold the last
    // copy of some records.
    if (existsSync(aside)) {
      await rename(aside, `${aside}-${timeName(statSync(aside).mtimeMs)}`)
      await syncDirectory(dirname(aside))
    }
    await persistStep(directory, { ...marker, addresses: addresses.map(addressText), step: 'moving' })
  }
  await mkdir(join(aside, 'cluster'), { recursive: true })
  for (const name of await readdir(recordsDirectory))
    if (storeFile.test(name)) await rename(join(recordsDirectory, name), join(aside, name))
  for (const name of ['node', 'journal'])
    if (existsSync(join(directory, name))) await rename(join(directory, name), join(aside, 'cluster', name))
  for (const path of [join(aside, 'cluster'), aside, recordsDirectory, directory]) await syncDirectory(path)
  await persistStep(directory, { ...readMemberMarker(directory)!, step: 'moved' })
  sink.event('state-set-aside', {
    path: aside,
    message: `this node joins as a new member. Load the records that only this directory has, then delete it: ${runbook}`,
  })
}

async function untilClusterRunsWithout(
  options: DamagedStateOptions,
  marker: MemberMarker,
  addresses: readonly Address[],
  reason: string,
): Promise<void> {
  const { secret, listen, advertise = listen, connect, signal, sink } = options
  const former = { ...marker, address: addressText({ host: advertise.host, port: advertise.port || listen.port }) }
  // Binding the peer port proves that no other process is running as this node.
  const transport = await PeerTransport.open({
    runtime: options.runtime,
    clusterId: undefined,
    id: randomBytes(8).toString('hex'),
    run: 0,
    secret,
    listen,
    connect,
    addressOf: () => undefined,
    peerBytesMax: 0,
    sink: noopSink,
  })
  try {
    sink.waits?.(reason)
    while (
      !(await discoverNodes(transport, addresses)).some(
        (result) => 'nodeInfo' in result && canRunWithout(result.nodeInfo, former),
      )
    ) {
      await sleepUnless(transport.runtime, retryMs, signal)
      signal?.throwIfAborted()
    }
  } finally {
    await transport.close()
  }
}

async function persistStep(directory: string, marker: MemberMarker): Promise<void> {
  writeMemberMarker(directory, marker, true)
  await syncDirectory(directory)
}

async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await open(path, 'r')
  await handle.sync().finally(() => handle.close())
}

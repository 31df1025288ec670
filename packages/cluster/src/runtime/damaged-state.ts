import { randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { mkdir, open, readdir, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Store } from '@caskade/engine'
import { type Runtime, sleepUnless } from '@caskade/engine/internal'
import { hasForgottenLife, storedIdentity } from '../node/identity-store.js'
import { canSpare } from '../node/node-card.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { StoreError, storeErrorCode } from '../store/store-error.js'
import { type Address, addressFrom, addressText } from './address.js'
import type { ClusterFinderOptions } from './cluster-finder.js'
import { askList } from './join-list.js'
import { timeName } from './kept-records.js'
import { type Note, readNote, writeNote } from './member-note.js'
import { deafSink, PeerTransport, type PeerTransportOptions } from './peer-transport.js'

/*
 * A member whose own state is damaged has forgotten votes and promises, so it cannot be that member again. It moves all its
 * files aside, and comes back as an emptied node does.
 */

/** The store of a node's own state cannot be trusted. */
export class DamagedState extends StoreError {
  constructor(directory: string, why: string) {
    super('CASKADE_CORRUPTION', `the state of this node in ${join(directory, 'node')} is damaged (${why})`)
  }
}

export interface DamagedStateOptions extends ClusterFinderOptions {
  readonly runtime?: Runtime | undefined
  readonly directory: string
  readonly recordsDirectory?: string | undefined
  readonly advertise?: Address
  readonly connect?: PeerTransportOptions['connect']
}

const runbook = 'see docs/runbooks/damaged-member.md'
const askAgainMs = 500
const essentials = [
  'topology',
  'boot',
  'founding',
  'given-up',
  'acceptor-promised',
  'acceptor-accepted',
  'minting-epoch',
  'fenced',
]
const storeFile = /^(?:\d{6,}\.(?:sst|log)|MANIFEST-\d{6,}|CURRENT)$/

/** Whatever `openState` finds damaged is a `DamagedState`. It returns the stores, or nothing if there are none. */
export async function checkState(
  directory: string,
  note: Note | undefined,
  openState: () => Promise<{ engine: Store; state: ReplicaStore } | undefined>,
): Promise<void> {
  if (note?.step === 'moving') throw new DamagedState(directory, 'it was being moved aside')
  let why: string | undefined
  try {
    const stores = await openState()
    // Nobody else knows of its votes, and nobody has its records: what a repair has kept is the best there is.
    if (stores?.engine.healing?.wasRepaired === true && (await isOnlyMember(note, stores.state)))
      return await stores.engine.healing.forgetRepair()
    why = damageOf(note?.step === 'moved' ? undefined : note, stores)
  } catch (error) {
    if (storeErrorCode(error) !== 'CASKADE_CORRUPTION') throw error
    why = (error as Error).message
  }
  if (why !== undefined) throw new DamagedState(directory, why)
}

async function isOnlyMember(note: Note | undefined, state: ReplicaStore): Promise<boolean> {
  if (storedIdentity(state) === undefined || (note?.addresses.length ?? 0) > 0) return false
  const { storedTopology } = await import('../coordination/topology-exchange.js')
  return storedTopology(state)?.members.filter((member) => member.state !== 'removed').length === 1
}

function damageOf(
  note: Note | undefined,
  stores: { engine: Store; state: ReplicaStore } | undefined,
): string | undefined {
  if (stores === undefined) return note && 'it is missing'
  const { engine, state } = stores
  if (engine.healing?.wasRepaired === true) return 'a repair has changed it'
  for (const name of essentials) state.getMeta(name)
  if (note === undefined || hasForgottenLife(state)) return undefined
  if (storedIdentity(state) === undefined) return 'it has no identity any more'
  return engine.stats().sequence < note.sequence ? 'it has lost writes that were synced' : undefined
}

/** `--join`, and the members that the node has known. */
export function knownAddresses(list: readonly Address[], note: Note | undefined): readonly Address[] {
  const texts = new Set([...list.map(addressText), ...(note?.addresses ?? [])])
  return [...texts].flatMap((text) => addressFrom(text) ?? [])
}

/** Waits until the cluster does without this member, and then moves its files aside. Rethrows if nobody can be asked. */
export async function setMemberAside(options: DamagedStateOptions, damage: DamagedState): Promise<void> {
  const { directory, recordsDirectory, sink } = options
  const note = readNote(directory) ?? { addresses: [], sequence: 0 }
  const addresses = knownAddresses(options.join, note)
  if (recordsDirectory === undefined || addresses.length === 0)
    throw new StoreError('CASKADE_CORRUPTION', `${damage.message}, and it knows no other member: ${runbook}`)
  const aside = join(recordsDirectory, 'lost', 'member')
  if (note.step !== 'moving') {
    sink.event('state-damaged', { message: damage.message })
    await untilSpared(
      options,
      note,
      addresses,
      `its state is damaged, and it waits for a cluster that works without it: ${damage.message}; ${runbook}`,
    )
    // Files from an earlier time may be the last copy of some records.
    if (existsSync(aside)) {
      await rename(aside, `${aside}-${timeName(statSync(aside).mtimeMs)}`)
      await syncDirectory(dirname(aside))
    }
    await noteStep(directory, { ...note, addresses: addresses.map(addressText), step: 'moving' })
  }
  await mkdir(join(aside, 'cluster'), { recursive: true })
  for (const name of await readdir(recordsDirectory))
    if (storeFile.test(name)) await rename(join(recordsDirectory, name), join(aside, name))
  for (const name of ['node', 'journal'])
    if (existsSync(join(directory, name))) await rename(join(directory, name), join(aside, 'cluster', name))
  for (const path of [join(aside, 'cluster'), aside, recordsDirectory, directory]) await syncDirectory(path)
  await noteStep(directory, { ...readNote(directory)!, step: 'moved' })
  sink.event('state-set-aside', {
    path: aside,
    message: 'this node joins as a new member; delete the directory when it has its copies',
  })
}

async function untilSpared(
  options: DamagedStateOptions,
  note: Note,
  addresses: readonly Address[],
  reason: string,
): Promise<void> {
  const { secret, listen, advertise = listen, connect, signal, sink } = options
  const former = { ...note, address: addressText({ host: advertise.host, port: advertise.port || listen.port }) }
  // The port shows that no other process runs as this node.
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
    sink: deafSink,
  })
  try {
    sink.waits?.(reason)
    while (!(await askList(transport, addresses)).some((answer) => 'card' in answer && canSpare(answer.card, former))) {
      await sleepUnless(transport.runtime, askAgainMs, signal)
      signal?.throwIfAborted()
    }
  } finally {
    await transport.close()
  }
}

async function noteStep(directory: string, note: Note): Promise<void> {
  writeNote(directory, note, true)
  await syncDirectory(directory)
}

async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await open(path, 'r')
  await handle.sync().finally(() => handle.close())
}

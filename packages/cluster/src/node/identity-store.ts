import { readU32, writeU32 } from '../multi-master/causality/vector-bytes.js'
import type { NodeIdentity } from '../port/identity.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { StoreError } from '../store/store-error.js'
import { decodeIdentity, decodePromise, encodeIdentity, encodePromise, type StoredPromise } from './identity-format.js'

const identityName = 'identity'
const bootName = 'boot'
const foundingName = 'founding'
const wipedName = 'forgotten'
/** Number of metadata entries that `wipeMemberState` lists and removes at a time. */
const scanPageSize = 256

/** The identity as stored on the node's disk. `member` and `incarnation` are 0 until the node has joined. */
export interface StoredIdentity extends NodeIdentity {
  /**
   * Id of the data directory, chosen at random when the disk was empty. A node that has lost its data gets a new id,
   * and so joins as a new member.
   */
  readonly life: string
}

/**
 * Returns the stored identity, or `undefined` if there is none.
 *
 * @throws CASKADE_CORRUPTION if the stored identity is unreadable. The node must not start then.
 */
export function storedIdentity(store: Pick<ReplicaStore, 'getMeta'>): StoredIdentity | undefined {
  const bytes = store.getMeta(identityName)
  if (bytes === undefined) return undefined
  const identity = decodeIdentity(bytes)
  if (identity === undefined)
    throw new StoreError(
      'CASKADE_CORRUPTION',
      'the stored identity of this node is unreadable: start the node with an empty data directory',
    )
  return identity
}

export function storeIdentity(store: ReplicaStore, identity: StoredIdentity): void {
  store.putMeta(identityName, encodeIdentity(identity))
}

/** Removes the identity of a node that has not joined yet, so that the node can join a different cluster. */
export function dropIdentity(store: ReplicaStore): void {
  store.removeMeta(identityName)
}

/**
 * Returns the latest cluster bootstrap plan that this node has agreed to, if any. The plan stays on disk after the node
 * has become a member.
 */
export function storedPromise(store: ReplicaStore): StoredPromise | undefined {
  const bytes = store.getMeta(foundingName)
  return bytes === undefined ? undefined : decodePromise(bytes)
}

export function storePromise(store: ReplicaStore, promise: StoredPromise): void {
  store.putMeta(foundingName, encodePromise(promise))
}

/**
 * Increments the boot number and returns it. The caller must wait until the write is durable before sending the number
 * in a message, so that no two processes of this node use the same number.
 */
export function incrementBoot(store: ReplicaStore): number {
  const stored = store.getMeta(bootName)
  const boot = stored === undefined ? 1 : readU32(stored, 0) + 1
  const bytes = new Uint8Array(4)
  writeU32(bytes, 0, boot)
  store.putMeta(bootName, bytes)
  return boot
}

/**
 * Wipes a data directory that is an outdated copy of a member's, so that the next start joins as a new member.
 * Otherwise the copy could resurrect records whose deletion it has missed. The identity is removed last: after a crash
 * during the wipe, the node again detects that its data is outdated, and repeats the wipe.
 */
export function wipeMemberState(store: ReplicaStore, partitions: number): void {
  for (let partition = 0; partition < partitions; partition++) store.dropPartition(partition)
  for (let names = namesOf(store); names.length > 0; names = namesOf(store))
    for (const name of names) store.removeMeta(name)
  store.putMeta(wipedName, new Uint8Array(1))
  store.removeMeta(identityName)
}

/** Whether `wipeMemberState` has wiped this disk, and the node has no new identity yet. */
export const wasWiped = (store: ReplicaStore): boolean =>
  store.getMeta(wipedName) !== undefined && store.getMeta(identityName) === undefined

const namesOf = (store: ReplicaStore): string[] =>
  store
    .scanMeta('', undefined, scanPageSize)
    .map(({ name }) => name)
    .filter((name) => name !== identityName)

import { readU32, writeU32 } from '../multi-master/causality/vector-bytes.js'
import type { NodeIdentity } from '../port/identity.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { StoreError } from '../store/store-error.js'
import { decodeIdentity, decodePromise, encodeIdentity, encodePromise, type StoredPromise } from './identity-format.js'

const identityName = 'identity'
const bootName = 'boot'
const foundingName = 'founding'
const wipedName = 'forgotten'
/** Entries removed per scan. */
const scanPageSize = 256

/** The identity as stored on the node's disk. `member` and `incarnation` are 0 until the node has joined. */
export interface StoredIdentity extends NodeIdentity {
  /**
   * Random, chosen when the disk was empty. A node that lost its data has another value, and becomes another member.
   */
  readonly life: string
}

/** @throws CASKADE_CORRUPTION if the stored identity is unreadable. The node must not start then. */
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

/** For a node that has not joined, so that it can join another cluster. */
export function dropIdentity(store: ReplicaStore): void {
  store.removeMeta(identityName)
}

/** The last plan that this node has promised to found a cluster with. It stays when the node is a member. */
export function storedPromise(store: ReplicaStore): StoredPromise | undefined {
  const bytes = store.getMeta(foundingName)
  return bytes === undefined ? undefined : decodePromise(bytes)
}

export function storePromise(store: ReplicaStore, promise: StoredPromise): void {
  store.putMeta(foundingName, encodePromise(promise))
}

/**
 * Increments the number of starts and returns it. The caller must wait until it is durable before it sends a message
 * with it, so that no two processes of this node use the same number.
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
 * Empties a disk that is an old copy, so that the next start joins as a new member. Otherwise records could come back
 * whose deletion the disk does not know. The identity is removed last: after a crash in between, the node finds itself
 * supplanted again and repeats this.
 */
export function wipeMemberState(store: ReplicaStore, partitions: number): void {
  for (let partition = 0; partition < partitions; partition++) store.dropPartition(partition)
  for (let names = namesOf(store); names.length > 0; names = namesOf(store))
    for (const name of names) store.removeMeta(name)
  store.putMeta(wipedName, new Uint8Array(1))
  store.removeMeta(identityName)
}

/** See `wipeMemberState`. */
export const wasWiped = (store: ReplicaStore): boolean =>
  store.getMeta(wipedName) !== undefined && store.getMeta(identityName) === undefined

const namesOf = (store: ReplicaStore): string[] =>
  store
    .scanMeta('', undefined, scanPageSize)
    .map(({ name }) => name)
    .filter((name) => name !== identityName)

import type { NodeIdentity } from '../port/identity.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { StoreError } from '../store/store-error.js'
import { decodeIdentity, decodePromise, encodeIdentity, encodePromise, type StoredPromise } from './identity-format.js'

const identityName = 'identity'
const foundingName = 'founding'
const rivalName = 'rival'
const wipedName = 'forgotten'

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
      'the stored identity of this node is unreadable: save its records (see "caskade manual runbooks/damaged-member.md#load-saved-records"), and start the node with an empty data directory',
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

/** Returns the address at which another process was last found to run as this node, if any. */
export function storedRivalAddress(store: ReplicaStore): string | undefined {
  const bytes = store.getMeta(rivalName)
  return bytes && Buffer.from(bytes).toString()
}

export function storeRivalAddress(store: ReplicaStore, address: string): void {
  store.putMeta(rivalName, Buffer.from(address))
}

/** Whether a release up to 0.4.0 has wiped this disk because it was an old copy. */
export const wasWiped = (store: ReplicaStore): boolean =>
  store.getMeta(wipedName) !== undefined && store.getMeta(identityName) === undefined

import { gates, protocolOf } from '@caskade/cluster/internal'
import {
  CaskadeError,
  type Entry,
  hasRedoRecords,
  isOfCollection,
  redoManifestVersion,
  type Store,
} from '@caskade/engine'
import type { LocalMember } from '../member/local-member.js'
import { requireGate, requireTopology } from '../member/protocol-gate.js'

interface CollectionGateDeps {
  readonly store: Store
  readonly localMember: LocalMember | undefined
}

/**
 * Must be called before a collection is created. Releases before 0.1.0 would mistake its root record for a plain
 * value, so this raises the store's format version to lock them out.
 */
export function admitCollections({ store, localMember }: CollectionGateDeps): void {
  if (localMember?.isClustered === true) requireTopology(localMember)
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}

/** Must be called before records of another store, such as a backup, are written. They may belong to collections. */
export function admitCopies(deps: CollectionGateDeps, records: readonly Pick<Entry, 'tag' | 'value'>[]): void {
  const { store, localMember } = deps
  if (records.some(({ tag }) => isOfCollection(tag))) admitCollections(deps)
  if (!records.some(({ tag, value }) => hasRedoRecords(tag, value))) return
  if (localMember?.node.topology !== undefined)
    requireGate(localMember, gates.redoRecords, 'collections that a later release has written')
  store.raiseFormatSync?.(redoManifestVersion)
}

/** Implements `CollectionPlace.admitRedo`. A cluster has raised the format of its stores before its protocol. */
export function admitRedo({ store, localMember }: CollectionGateDeps): boolean {
  const topology = localMember?.node.topology
  if (topology !== undefined && protocolOf(topology) < gates.redoRecords.protocol) return false
  if (localMember?.isClustered === true) return topology !== undefined
  try {
    store.raiseFormatSync?.(redoManifestVersion)
    return true
  } catch (error) {
    // A full disk has no room for a new manifest, but must still allow members to be removed.
    if (error instanceof CaskadeError) return false
    throw error
  }
}

import type { PartitionStore } from '@caskade/cluster/internal'
import { CaskadeError, type Catalog, recordKeyOf, workOnIndex } from '@caskade/engine'
import { decodeIndexWork, encodeFailure, encodeIndexWorkDone } from './forwarded-command-format.js'
import { loadKeys } from './key-loading.js'

/** At the leader, runs a forwarded command that adds, removes or checks the index entries of one batch of keys. */
export function runIndexWork(store: PartitionStore, command: Uint8Array, catalog: Catalog | undefined): Uint8Array {
  const { action, number, keys } = decodeIndexWork(command)
  if (action === 'remove') return encodeIndexWorkDone(workOnIndex(store, { action, keys }))
  const index = catalog?.indexes?.find((each) => each.number === number)
  if (index === undefined)
    return encodeFailure({ code: 'CASKADE_UNAVAILABLE', message: 'a leader does not know this index: try again' })
  // If keys must be loaded from disk, the command is postponed and this empty reply is ignored.
  if (loadKeys(store.loader, action === 'find-extra' ? keys.map(recordKeyOf) : keys) !== undefined)
    return new Uint8Array()
  try {
    return encodeIndexWorkDone(store.atomic(() => workOnIndex(store, { action, index, keys })))
  } catch (error) {
    if (error instanceof CaskadeError) return encodeFailure(error)
    throw error
  }
}

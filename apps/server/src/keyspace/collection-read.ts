import type { RecordView } from '@caskade/cluster'
import { CaskadeError, type Entry, isOfCollection, withMembers } from '@caskade/engine'
import { commandKind, encodeEntries, encodeFailure } from './passed-command-format.js'

/** As `getEntry`, but the value of a collection is its description with the members. */
export function readWithMembers(store: RecordView, key: Uint8Array): Entry | undefined {
  const entry = store.getEntry(key)
  if (entry === undefined || !isOfCollection(entry.tag)) return entry
  const head = store.borrow(key, 0, key.length)
  return head && { ...entry, value: withMembers(store, key, head).bytes }
}

export const encodeMembersRead = (key: Uint8Array): Uint8Array =>
  Buffer.concat([Uint8Array.of(commandKind.members), key])

/** At a leader. The reply is as that to reads. */
export function runMembersRead(store: RecordView, command: Uint8Array): Uint8Array {
  const key = command.subarray(1)
  try {
    return encodeEntries([key], [readWithMembers(store, key)])
  } catch (error) {
    if (error instanceof CaskadeError) return encodeFailure(error)
    throw error
  }
}

import type { RecordView } from '@caskade/cluster'
import { CaskadeError, type Entry, isOfCollection, storedCollection, withMembers } from '@caskade/engine'
import { type MemberPage, readMemberPage } from '@caskade/engine/internal'
import {
  commandKind,
  decodeMemberPageRead,
  encodeEntries,
  encodeFailure,
  encodeMemberPage,
  type MemberPageRead,
} from './forwarded-command-format.js'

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
  return replyOrFailure(() => encodeEntries([key], [readWithMembers(store, key)]))
}

/** `undefined`: the key holds no collection. */
export function memberPageIn(
  store: Pick<RecordView, 'borrow'>,
  { key, cursor, limit }: MemberPageRead,
): MemberPage | undefined {
  const head = store.borrow(key, 0, key.length)
  const collection = head && storedCollection(store, key, head)
  return collection && readMemberPage(collection, cursor, limit)
}

/** At a leader. */
export const runMemberPageRead = (store: RecordView, command: Uint8Array): Uint8Array =>
  replyOrFailure(() => encodeMemberPage(memberPageIn(store, decodeMemberPageRead(command))))

function replyOrFailure(run: () => Uint8Array): Uint8Array {
  try {
    return run()
  } catch (error) {
    if (error instanceof CaskadeError) return encodeFailure(error)
    throw error
  }
}

import type { RecordView } from '@caskade/cluster/internal'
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

/**
 * Reads a record like `getEntry`. If the key holds a collection, the returned value is JSON with its type, its size
 * and, unless they are too large, its members.
 */
export function readWithMembers(store: RecordView, key: Uint8Array): Entry | undefined {
  const entry = store.getEntry(key)
  if (entry === undefined || !isOfCollection(entry.tag)) return entry
  const head = store.borrow(key, 0, key.length)
  return head && { ...entry, value: withMembers(store, key, head).bytes }
}

export const encodeMembersRead = (key: Uint8Array): Uint8Array =>
  Buffer.concat([Uint8Array.of(commandKind.members), key])

/**
 * Runs `readWithMembers` at the leader for a forwarded `members` command. The reply is encoded by `encodeEntries`, like
 * that of an ordinary read.
 */
export function runMembersRead(store: RecordView, command: Uint8Array): Uint8Array {
  const key = command.subarray(1)
  return replyOrFailure(() => encodeEntries((add) => add(key, readWithMembers(store, key))))
}

/** Reads a page of a collection's members. Returns `undefined` if the key holds no collection. */
export function memberPageIn(
  store: Pick<RecordView, 'borrow'>,
  { key, cursor, limit }: MemberPageRead,
): MemberPage | undefined {
  const head = store.borrow(key, 0, key.length)
  const collection = head && storedCollection(store, key, head)
  return collection && readMemberPage(collection, cursor, limit)
}

/** At the leader, reads one page of a collection's members for a forwarded `memberPage` command. */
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

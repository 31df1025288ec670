import { ByteReader, ByteWriter, type CommandStore } from '@caskade/cluster'
import { CaskadeError, isHeadOf, versionOf } from '@caskade/engine'
import { kindOf } from '@caskade/engine/internal'
import { commandKind, encodeFailure, encodeVersions } from './passed-command-format.js'

/** One step of removing the hidden records of a collection that has no head any more. */
export interface GarbageStep {
  readonly ownerKey: Uint8Array
  /** Of the owner record, as the first step has returned it. 0: this is the first step. */
  readonly version: number
  /** Pages, or the owner record. */
  readonly deleted: readonly Uint8Array[]
}

/** Returns the version of the owner record. 0: the collection is no garbage, and nothing was done. */
export function runGarbageStep(store: CommandStore, { ownerKey, version, deleted }: GarbageStep): number {
  const owner = store.borrow(ownerKey, 0, ownerKey.length)
  if (owner === undefined || kindOf(owner.tag) !== 'page') return 0
  const found = versionOf(owner)
  if (version !== 0 && version !== found) return 0
  const key = Buffer.from(owner.bytes.subarray(owner.valueStart, owner.valueEnd))
  const head = store.borrow(key, 0, key.length)
  if (isHeadOf(ownerKey, key, head)) return 0
  store.atomic(() => {
    // It may have expired, and a clock that is behind must not find it again.
    if (version === 0 && head === undefined) store.deleteSync(key)
    for (const each of deleted) store.deleteSync(each)
  })
  return found
}

export function encodeGarbageStep({ ownerKey, version, deleted }: GarbageStep): Uint8Array {
  const writer = new ByteWriter()
  writer.u8(commandKind.garbageStep)
  writer.varint(version)
  for (const key of [ownerKey, ...deleted]) writer.shortBytes(key)
  return writer.copy()
}

/** At a leader. The reply is a list of one version. */
export function runEncodedGarbageStep(store: CommandStore, command: Uint8Array): Uint8Array {
  const reader = new ByteReader()
  reader.reset(command, 1)
  const step = { version: reader.varint(), ownerKey: reader.shortBytes(), deleted: [] as Uint8Array[] }
  while (reader.remaining > 0) step.deleted.push(reader.shortBytes())
  try {
    return encodeVersions([runGarbageStep(store, step)])
  } catch (error) {
    if (error instanceof CaskadeError) return encodeFailure(error)
    throw error
  }
}

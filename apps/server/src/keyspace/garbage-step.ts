import type { CommandStore } from '@caskade/cluster'
import { ByteReader, ByteWriter } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import { type GarbageStep, runGarbageStep } from '@caskade/engine/internal'
import { commandKind, encodeFailure, encodeVersions } from './forwarded-command-format.js'

export function encodeGarbageStep({ ownerKey, version, deleted }: GarbageStep): Uint8Array {
  const writer = new ByteWriter()
  writer.u8(commandKind.garbageStep)
  writer.varint(version)
  for (const key of [ownerKey, ...deleted]) writer.shortBytes(key)
  return writer.copy()
}

/**
 * At the leader, runs a forwarded command that deletes some of the B-tree pages that a removed collection has left
 * behind. The reply is a list with one version.
 */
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

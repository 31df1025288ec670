import { ByteReader, ByteWriter } from '@caskade/cluster/internal'
import type { EvictionPolicy, EvictionSettings } from '@caskade/engine'
import type { Victim } from '@caskade/engine/internal'
import { commandKind } from './forwarded-command-format.js'

/**
 * A request to a partition's leader to evict keys. The leader ignores the request if its own eviction settings differ.
 */
export interface EvictionStep {
  readonly settings: EvictionSettings
  readonly victims: readonly Victim[]
}

export function encodeEvictionStep({ settings, victims }: EvictionStep): Uint8Array {
  const writer = new ByteWriter()
  writer.u8(commandKind.evictionStep)
  writer.varint(settings.maxmemory)
  writer.shortBytes(Buffer.from(settings.policy))
  for (const { key, time } of victims) {
    writer.varint(time)
    writer.shortBytes(key)
  }
  return writer.copy()
}

export function decodeEvictionStep(command: Uint8Array): EvictionStep {
  const reader = new ByteReader()
  reader.reset(command, 1)
  const settings = { maxmemory: reader.varint(), policy: Buffer.from(reader.shortBytes()).toString() as EvictionPolicy }
  const victims: Victim[] = []
  while (reader.remaining > 0) victims.push({ time: reader.varint(), key: reader.shortBytes() })
  return { settings, victims }
}

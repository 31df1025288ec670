import { ByteReader, ByteWriter } from '@caskade/cluster/internal'
import type { EvictionPolicy } from '@caskade/engine'
import type { EvictionLimit, Victim } from '@caskade/engine/internal'
import { commandKind } from './forwarded-command-format.js'

/**
 * A request to a partition's leader to evict keys. The leader ignores the request if its own eviction settings differ.
 */
export interface EvictionStep {
  readonly settings: EvictionLimit
  readonly victims: readonly Victim[]
}

export function encodeEvictionStep({ settings, victims }: EvictionStep): Uint8Array {
  const writer = new ByteWriter()
  writer.u8(commandKind.evictionStep)
  writer.varint(settings.maxmemory)
  writer.shortBytes(
    Buffer.from(settings.prefix === undefined ? settings.policy : `${settings.policy} ${settings.prefix}`),
  )
  for (const { key, time } of victims) {
    writer.varint(time)
    writer.shortBytes(key)
  }
  return writer.copy()
}

export function decodeEvictionStep(command: Uint8Array): EvictionStep {
  const reader = new ByteReader()
  reader.reset(command, 1)
  const maxmemory = reader.varint()
  const [, policy, prefix] = /^([^ ]*)(?: (.*))?$/s.exec(Buffer.from(reader.shortBytes()).toString())!
  const settings = { maxmemory, policy: policy as EvictionPolicy, prefix }
  const victims: Victim[] = []
  while (reader.remaining > 0) victims.push({ time: reader.varint(), key: reader.shortBytes() })
  return { settings, victims }
}

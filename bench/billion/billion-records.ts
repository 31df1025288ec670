import type { IngestRecord } from '@caskade/engine'

export const keysMax = 1e9
/** The number of a run has two characters of six bits. */
export const runsMax = 4095
const valueBytes = 8
const zero = 48

export const keyOf = (number: number): string => `k:${String(number).padStart(9, '0')}`

/** The run that wrote it, where 0 is the ingest, and then a hash that differs for all keys of that run. */
export function valueFor(number: number, run: number, value: Buffer = Buffer.allocUnsafe(valueBytes)): Buffer {
  const hash = Math.imul(number ^ Math.imul(run, 0x85ebca6b), 0x9e3779b1)
  value[0] = zero + (run >> 6)
  value[1] = zero + (run & 63)
  for (let i = 0; i < 6; i++) value[2 + i] = zero + ((hash >>> (6 * i)) & 63)
  return value
}

/** The run that wrote the value in a reply. `undefined`: it is no value of this key. */
export function runOf(number: number, reply: unknown): number | undefined {
  if (!Buffer.isBuffer(reply)) return undefined
  const run = ((reply[0]! - zero) << 6) + reply[1]! - zero
  return reply.equals(valueFor(number, run)) ? run : undefined
}

/** Yields the same object each time. */
export function* records(keys: number, writtenAt: number): Generator<IngestRecord> {
  const key = Buffer.from(keyOf(0))
  const record = { key, value: valueFor(0, 0), writtenAt }
  for (let number = 0; number < keys; number++) {
    valueFor(number, 0, record.value)
    yield record
    for (let at = key.length - 1; at > 1 && ++key[at]! > zero + 9; at--) key[at] = zero
  }
}

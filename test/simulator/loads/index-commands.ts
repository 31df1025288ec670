import type { PartitionStore } from '@caskade/cluster/internal'

/** `value` null: a deletion. `ttlMs` 0: it does not expire. */
export type DocumentWrite = readonly [key: string, value: string | null, ttlMs: number]

/** The commands of other clients are JSON objects. */
const mark = '#'

export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

export const encodeIndexCommand = (writes: readonly DocumentWrite[]): Buffer => bytesOf(mark + JSON.stringify(writes))
export const isIndexCommand = (bytes: Uint8Array): boolean => bytes[0] === mark.charCodeAt(0)

/** At a leader. */
export function runIndexCommand(store: PartitionStore, bytes: Uint8Array): Uint8Array {
  for (const [key, value, ttlMs] of JSON.parse(textOf(bytes).slice(1)) as DocumentWrite[])
    if (value === null) store.deleteSync(bytesOf(key))
    else store.putSync(bytesOf(key), bytesOf(value), { expiresAt: ttlMs && store.nowMs + ttlMs })
  return Uint8Array.of(1)
}

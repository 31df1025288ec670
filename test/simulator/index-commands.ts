import { type PartitionStore, writeNothing } from '@caskade/cluster'
import type { Topology } from '@caskade/cluster/testing'
import { type IndexWork, workOnIndex } from '@caskade/engine'

/** `value` null: a deletion. `ttlMs` 0: it does not expire. */
export type DocumentWrite = readonly [key: string, value: string | null, ttlMs: number]

/** As the server's: writes of clients, a fence, and a step of the builder. */
export type IndexCommand =
  | { readonly writes: readonly DocumentWrite[] }
  | { readonly fence: number }
  | { readonly action: IndexWork['action']; readonly number: number | undefined; readonly keys: readonly string[] }

/** The commands of other clients are JSON objects. */
const mark = '#'

export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

export const encodeIndexCommand = (command: IndexCommand): Buffer => bytesOf(mark + JSON.stringify(command))
export const isIndexCommand = (bytes: Uint8Array): boolean => bytes[0] === mark.charCodeAt(0)

/** At a leader. The reply is JSON, and `false` if the leader's topology is too old. */
export function runIndexCommand(store: PartitionStore, bytes: Uint8Array, topology: Topology): Uint8Array {
  return bytesOf(JSON.stringify(run(store, JSON.parse(textOf(bytes).slice(1)), topology)))
}

function run(store: PartitionStore, command: IndexCommand, { epoch, catalog }: Topology): unknown {
  if ('writes' in command) {
    for (const [key, value, ttlMs] of command.writes)
      if (value === null) store.deleteSync(bytesOf(key))
      else store.putSync(bytesOf(key), bytesOf(value), { expiresAt: ttlMs && store.nowMs + ttlMs })
    return true
  }
  if ('fence' in command) {
    writeNothing(store)
    return epoch >= command.fence
  }
  const { action, number } = command
  const keys = command.keys.map(bytesOf)
  const index = catalog?.value.indexes?.find((each) => each.number === number)
  const work = action === 'remove' ? { action, keys } : index && { action, index, keys }
  if (work === undefined) return false
  const { count, found } = workOnIndex(store, work)
  return { count, found: found.map(textOf) }
}

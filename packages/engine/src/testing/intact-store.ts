import { reserveName } from '../manifest/file-names.js'
import type { Backend, BackendOptions } from './backends.js'
import { PowerCutStorage } from './power-cut-storage.js'

export const options: BackendOptions = { durability: 'sync', segmentBytes: 12 << 10, cacheBytes: 0 }
export const bytes = (text: string) => new Uint8Array(Buffer.from(text))

/** All values that each key has had. A damaged store must not return any other. */
export type History = Map<string, Set<string>>

export interface IntactStore {
  disk: PowerCutStorage
  /** The expected content of the store. */
  model: Map<string, string>
  history: History
  files: Map<string, Uint8Array>
}

/**
 * Builds a small, uncorrupted store as a crash would leave it, with all files synced. It contains:
 * - files written by background work (LSM tables at two levels, or merged and finalized Bitcask data files),
 * - a log segment that was already replayed after an earlier crash,
 * - a log segment that has not been replayed.
 */
export async function makeIntact(
  { open }: Backend,
  mapped: boolean,
  { firstSalt = 1, word = 'of' } = {},
): Promise<IntactStore> {
  const disk = new PowerCutStorage({ mapped })
  let salt = firstSalt
  const salted = { ...options, salt: () => salt++ }
  const model = new Map<string, string>()
  const history: History = new Map()
  let store = await open(disk, salted)
  const put = async (i: number, round: number) => {
    const key = `key ${i}`
    const value = `value ${i} ${word} round ${round} `.repeat(4)
    model.set(key, value)
    history.set(key, (history.get(key) ?? new Set()).add(value))
    await store.put(bytes(key), bytes(value))
  }
  for (let i = 0; i < 60; i++) await put(i, 0)
  await store.compactRange()
  for (let i = 0; i < 60; i += 3) await put(i, 1)
  await store.flush()
  for (let i = 1; i < 60; i += 5) await put(i, 2)
  // Crash twice. The second process replays the first one's segment, and writes to a new segment.
  const crashed = disk.processCrashClone()
  store = await open(crashed, { ...salted, segmentBytes: 16 << 10 }, () => {})
  for (let i = 2; i < 60; i += 7) await put(i, 3)
  const afterCrash = crashed.processCrashClone()
  // Omit the file that reserves space for a full disk. It holds no data, so corrupting it would go undetected.
  const names = afterCrash.list('/store').filter((name) => name !== reserveName)
  const files = new Map(names.map((name) => [name, afterCrash.contentOf(`/store/${name}`).slice()]))
  return { disk: afterCrash, model, history, files }
}

export function copyOf(intact: IntactStore): PowerCutStorage {
  const disk = new PowerCutStorage({ mapped: intact.disk.mapped })
  disk.makeDirectory('/store')
  for (const [name, content] of intact.files) disk.putFile(`/store/${name}`, content)
  return disk
}

/** Returns the length of a segment's content without its trailing zeros. */
export function usedBytes(content: Uint8Array): number {
  return content.findLastIndex((byte) => byte !== 0) + 1
}

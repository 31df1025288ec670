import type { Entry, Store, StoreStats } from '../../interface/store.js'

/**
 * The location of a test's store, which outlives each open. `open` should use small memtables (64 KiB), so that the
 * tests also cover flushes and compactions.
 */
export interface StoreLocation {
  /** Whether the records survive `close`. */
  readonly persistent: boolean
  open(options: { clock: () => number }): Promise<Store>
  dispose(): void
}

/** The fixture of the store suite: the current test's store, its location and its manual clock. */
export class SuiteStore {
  readonly #makeLocation: () => StoreLocation
  #location: StoreLocation | undefined
  #store: Store | undefined
  now = 0

  constructor(makeLocation: () => StoreLocation) {
    this.#makeLocation = makeLocation
  }

  get location(): StoreLocation {
    return this.#location!
  }

  get store(): Store {
    return this.#store!
  }

  async begin(): Promise<void> {
    this.now = 1_000_000
    this.#location = this.#makeLocation()
    await this.open()
  }

  async end(): Promise<void> {
    await this.store.close()
    this.location.dispose()
  }

  async open(): Promise<void> {
    this.#store = await this.location.open({ clock: () => this.now })
  }

  readonly reopen = async (): Promise<void> => {
    await this.store.close()
    await this.open()
  }

  readonly get = (key: string) => text(this.store.getSync(bytes(key)))
  readonly put = (key: string, value: string) => this.store.putSync(bytes(key), bytes(value))
  readonly remove = (key: string) => this.store.deleteSync(bytes(key))
}

export const bytes = (text: string) => new Uint8Array(Buffer.from(text))
export const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()
export const numbered = (i: number) => bytes(`key ${String(i).padStart(6, '0')}`)
/** Returns the bytes on disk, excluding the log retained for `changes`, which grows with each write. */
export const dataBytes = ({ diskBytes, details }: StoreStats) =>
  diskBytes - (details['lsm.kept.bytes'] ?? details['bitcask.keptDeadBytes'] ?? 0)
export const texts = (entries: Iterable<Entry>) => [...entries].map(({ key, value }) => `${text(key)}=${text(value)}`)
export const keysOf = (entries: Iterable<Entry>) => [...entries].map(({ key }) => text(key))

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

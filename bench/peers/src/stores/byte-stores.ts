type Found = Uint8Array | undefined

/** A store as a program uses it that keeps bytes under text keys. */
export interface ByteStore {
  /** Acknowledged when it survives `kill -9`, or in a durable store a power cut. */
  put(key: string, value: Uint8Array): unknown
  get(key: string): Found | Promise<Found>
  getMany(keys: string[]): Promise<Found[]>
  /** Returns up to `limit` entries from `key` on. Absent in a store without order. */
  scan?(key: string, limit: number): unknown[] | Promise<unknown[]>
  /** Like `scan`, but through the store's asynchronous calls, if it has any. */
  scanLater?(key: string, limit: number): Promise<unknown[]>
  compact?(): Promise<void>
  close(): Promise<void>
}

export interface ByteStoreRequest {
  subject: string
  directory: string
  /** URL of the module `caskade`. */
  caskade: string
  isDurable?: boolean
  /** For Caskade, instead of its default. */
  mappedBytes?: number | undefined
}

async function openCaskade(request: ByteStoreRequest, store: 'lsm' | 'bitcask'): Promise<ByteStore> {
  const { open } = (await import(request.caskade)) as typeof import('caskade')
  const { directory, isDurable, mappedBytes } = request
  const db = await open<Uint8Array>(directory, { store, durability: isDurable ? 'sync' : 'interval', mappedBytes })
  return {
    put: (key, value) => db.put(key, value),
    get: (key) => db.get(key),
    getMany: (keys) => db.getMany(keys),
    ...(store === 'lsm' && {
      scan: (gte: string, limit: number) => [...db.entries({ gte, limit })],
      scanLater: (gte: string, limit: number) => db.entries({ gte, limit }).toArray(),
    }),
    compact: () => db.compact(),
    close: () => db.close(),
  }
}

/** Each imports its package, and opens a store with default settings. */
export const byteStores: Readonly<Record<string, (request: ByteStoreRequest) => Promise<ByteStore>>> = {
  'caskade-lsm': (request) => openCaskade(request, 'lsm'),
  'caskade-bitcask': (request) => openCaskade(request, 'bitcask'),
  async lmdb({ directory, isDurable }) {
    const { open } = await import('lmdb')
    const path = `${directory}/data.mdb`
    const db = open<Uint8Array, string>({ path, encoding: 'binary', noSync: !isDurable, overlappingSync: false })
    return {
      put: (key, value) => (isDurable ? db.putSync(key, value) : db.put(key, value)),
      get: (key) => db.get(key),
      getMany: (keys) => db.getMany(keys),
      scan: (start, limit) => [...db.getRange({ start, limit })],
      scanLater: async (start, limit) => [...db.getRange({ start, limit })],
      close: () => db.close(),
    }
  },
  async 'classic-level'({ directory, isDurable = false }) {
    const { ClassicLevel } = await import('classic-level')
    const db = new ClassicLevel<string>(directory, { valueEncoding: 'buffer' })
    await db.open()
    const scan = (gte: string, limit: number) => db.iterator({ gte, limit, highWaterMarkBytes: 1 << 20 }).all()
    return {
      put: (key, value) => db.put(key, value, { sync: isDurable }),
      get: (key) => db.get(key),
      getMany: (keys) => db.getMany(keys),
      scan,
      scanLater: scan,
      compact: () => db.compactRange('', '~'),
      close: () => db.close(),
    }
  },
}

/** A store as a program uses it that keeps bytes under text keys. */
export interface ByteStore {
  /** Acknowledged when it survives `kill -9`, or in a durable store a power cut. */
  put(key: string, value: Uint8Array): unknown
  /** Returns up to `limit` entries from `key` on. Absent in a store without order. */
  scan?(key: string, limit: number): unknown[] | Promise<unknown[]>
  compact?(): Promise<void>
  close(): Promise<void>
}

export interface ByteStoreRequest {
  subject: string
  directory: string
  /** URL of the module `caskade`. */
  caskade: string
  isDurable?: boolean
}

async function openCaskade(request: ByteStoreRequest, store: 'lsm' | 'bitcask'): Promise<ByteStore> {
  const { open } = (await import(request.caskade)) as typeof import('caskade')
  const db = await open(request.directory, { store, durability: request.isDurable ? 'sync' : 'os' })
  return {
    put: (key, value) => db.put(key, value),
    ...(store === 'lsm' && { scan: (gte: string, limit: number) => [...db.entries({ gte, limit })] }),
    compact: () => (db as unknown as { rawStore: import('@caskade/engine').Store }).rawStore.compactRange(),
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
      scan: (start, limit) => [...db.getRange({ start, limit })],
      close: () => db.close(),
    }
  },
  async 'classic-level'({ directory, isDurable = false }) {
    const { ClassicLevel } = await import('classic-level')
    const db = new ClassicLevel<string>(directory, { valueEncoding: 'buffer' })
    await db.open()
    return {
      put: (key, value) => db.put(key, value, { sync: isDurable }),
      scan: (gte, limit) => db.iterator({ gte, limit, highWaterMarkBytes: 1 << 20 }).all(),
      compact: () => db.compactRange('', '~'),
      close: () => db.close(),
    }
  },
}

/** A store as a program uses it that keeps objects under text keys. */
export interface ObjectStore {
  /** Acknowledged when it survives `kill -9`. */
  put(key: string, value: object): Promise<unknown> | undefined
  get(key: string): unknown
  close(): unknown
}

export interface ObjectStorePackage {
  /** What a program installs. */
  packages: readonly string[]
  settings: string
  /** Imports the package, and returns the function that opens a store. `caskade`: the URL of our packed module. */
  load(caskade: string): Promise<(directory: string) => Promise<ObjectStore>>
}

export const objectStores: Readonly<Record<string, ObjectStorePackage>> = {
  caskade: {
    packages: ['caskade'],
    settings: 'the packed package; defaults; put, getSync',
    async load(caskade) {
      const { open } = (await import(caskade)) as typeof import('caskade')
      return async (directory) => {
        const db = await open(directory)
        return { put: (key, value) => db.put(key, value), get: (key) => db.getSync(key), close: () => db.close() }
      }
    },
  },
  lmdb: {
    packages: ['lmdb'],
    settings: 'noSync; MessagePack (its default); put, get',
    async load() {
      const { open } = await import('lmdb')
      return async (directory) => {
        const db = open<object, string>({ path: `${directory}/data.mdb`, noSync: true })
        return { put: (key, value) => db.put(key, value), get: (key) => db.get(key), close: () => db.close() }
      }
    },
  },
  'classic-level': {
    packages: ['classic-level'],
    settings: 'valueEncoding json; put, getSync',
    async load() {
      const { ClassicLevel } = await import('classic-level')
      return async (directory) => {
        const db = new ClassicLevel<string, object>(directory, { valueEncoding: 'json' })
        await db.open()
        return { put: (key, value) => db.put(key, value), get: (key) => db.getSync(key), close: () => db.close() }
      }
    },
  },
  'better-sqlite3': {
    packages: ['better-sqlite3'],
    settings: 'WAL, synchronous NORMAL, JSON in a table without rowid, prepared statements',
    async load() {
      const { default: Sqlite } = await import('better-sqlite3')
      return async (directory) => {
        const table = openTable(new Sqlite(`${directory}/data.sqlite`))
        return {
          put: (key, value) => table.set(key, JSON.stringify(value)),
          get: (key) => JSON.parse(table.get(key) ?? 'null'),
          close: () => table.close(),
        }
      }
    },
  },
  keyv: {
    packages: ['keyv', 'better-sqlite3'],
    settings: 'over the table of better-sqlite3',
    async load() {
      const [{ Keyv }, { default: Sqlite }] = await Promise.all([import('keyv'), import('better-sqlite3')])
      return async (directory) => {
        const table = openTable(new Sqlite(`${directory}/data.sqlite`))
        const keyv = new Keyv({ store: table })
        return { put: (key, value) => keyv.set(key, value), get: (key) => keyv.get(key), close: () => table.close() }
      }
    },
  },
}

function openTable(db: import('better-sqlite3').default) {
  db.pragma('journal_mode = WAL')
  db.pragma('synchronous = NORMAL')
  db.exec('CREATE TABLE IF NOT EXISTS records (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID')
  const select = db.prepare('SELECT value FROM records WHERE key = ?').pluck(true)
  const insert = db.prepare('INSERT OR REPLACE INTO records VALUES (?, ?)')
  return {
    get: (key: string) => select.get(key) as string | undefined,
    set(key: string, value: string): undefined {
      insert.run(key, value)
    },
    delete: (key: string) => db.prepare('DELETE FROM records WHERE key = ?').run(key) !== undefined,
    clear: () => db.exec('DELETE FROM records'),
    close: () => db.close(),
  }
}

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { GroupCommit } from '../group-commit.js'
import type { Peer } from '../peer-store.js'

export const sqlite: Peer = {
  settings:
    'better-sqlite3: WAL, synchronous NORMAL, 64 MiB page cache, 1 GiB mmap, one WITHOUT ROWID table of blobs, ' +
    'prepared statements; ' +
    'put: one transaction each; put-sync: synchronous FULL, one transaction for all waiting puts',
  async open(directory) {
    const { db, insert, insertAll } = await openSqlite(directory, 'NORMAL')
    const select = db.prepare('SELECT value FROM records WHERE key = ?').pluck(true)
    const all = db.prepare('SELECT key, value FROM records ORDER BY key').raw(true)
    const from = db.prepare('SELECT key, value FROM records WHERE key >= ? ORDER BY key LIMIT ?').raw(true)
    return {
      put(key, value) {
        insert.run(key, value)
        return undefined
      },
      putBatch(keys, values) {
        insertAll(keys, values)
        return undefined
      },
      get: (key) => select.get(key) as Uint8Array | undefined,
      async scan() {
        let count = 0
        for (const record of all.iterate()) if (record !== undefined) count++
        return count
      },
      scanFrom: (key, limit) => from.all(key, limit).length,
      async compact() {
        db.pragma('wal_checkpoint(TRUNCATE)')
      },
      close: async () => db.close(),
    }
  },
  async openDurable(directory) {
    const { db, insertAll } = await openSqlite(directory, 'FULL')
    const group = new GroupCommit((keys, values) => {
      insertAll(keys, values)
      return undefined
    })
    return { put: (key, value) => group.put(key, value), close: async () => db.close() }
  },
}

export async function openSqlite(directory: string, synchronous: 'NORMAL' | 'FULL') {
  const { default: Sqlite } = await import('better-sqlite3')
  const db = new Sqlite(`${directory}/data.sqlite`)
  for (const pragma of [
    'journal_mode = WAL',
    `synchronous = ${synchronous}`,
    'cache_size = -65536',
    'mmap_size = 1073741824',
  ])
    db.pragma(pragma)
  db.exec('CREATE TABLE IF NOT EXISTS records (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID')
  const insert = db.prepare('INSERT OR REPLACE INTO records VALUES (?, ?)')
  const insertAll = db.transaction((keys: readonly Uint8Array[], values: readonly Uint8Array[]) => {
    for (let i = 0; i < keys.length; i++) insert.run(keys[i], values[i])
  })
  return { db, insert, insertAll }
}

/**
 * Compiles better-sqlite3 the first time, in about a minute, with the node-gyp of npm (needs a C++ compiler, make and
 * Python). Its package has no binary, and install scripts do not run here. If it fails, the report says that sqlite was
 * not measured.
 */
export async function buildSqlite(): Promise<void> {
  const directory = packageDirectory()
  if (directory === undefined || existsSync(join(directory, 'build/Release/better_sqlite3.node'))) return
  console.error('compiling better-sqlite3, once')
  const { status, stdout, stderr } = spawnSync('npm', ['run', 'build-release'], { cwd: directory, encoding: 'utf8' })
  if (status !== 0) console.error(`better-sqlite3 does not compile here:\n${(stdout + stderr).slice(-2000)}`)
}

function packageDirectory(): string | undefined {
  try {
    return dirname(createRequire(import.meta.url).resolve('better-sqlite3/package.json'))
  } catch {
    return undefined
  }
}

import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Database } from '../database.js'

interface DiskSuiteOptions {
  /** The data directory of each node. Every node has a replica of every record. */
  directories: readonly string[]
  /** Whether `compact` deletes the entries of dropped indexes. */
  hasIndexes?: boolean
  /** The prefix of all keys, which selects their bucket. */
  prefix?: string
}

const valueBytes = 20_000
const keyCount = 100
const dataBytes = keyCount * valueBytes

const duKibibytes = (directory: string): number =>
  Number.parseInt(execFileSync('du', ['-sk', directory], { encoding: 'utf8' }), 10)

/** Returns the tables, data files and log segments of the stores in a data directory. A journal is not a store. */
const storeFiles = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => /^(node\/)?\d+\.\w+$/.test(name))
    .map((name) => join(directory, name))

/** The conformance suite of `diskUsage` and `compact`, for every `Database` that has files. */
export function diskSuite(
  name: string,
  open: () => Promise<Database>,
  { directories, hasIndexes = false, prefix = '' }: DiskSuiteOptions,
): void {
  describe(`disk suite: ${name}`, () => {
    let db: Database
    beforeAll(async () => {
      db = await open()
    })
    beforeEach(() => db.clear())
    afterAll(() => db.close())

    const keys = Array.from({ length: keyCount }, (_, i) => `${prefix}key${i}`)
    const fill = (): Promise<unknown> => Promise.all(keys.map((key) => db.put(key, randomBytes(valueBytes))))
    async function fillExpired(): Promise<void> {
      await Promise.all(keys.map((key) => db.put(key, randomBytes(valueBytes), { ttl: 1 })))
      await expect.poll(() => db.keys().toArray(), { timeout: 60_000 }).toEqual([])
    }
    /** Returns the bytes that the fullest node's stores have written, without preallocated space. */
    const storedBytes = (): number =>
      Math.max(
        ...directories.map((directory) =>
          storeFiles(directory).reduce((sum, path) => {
            const bytes = readFileSync(path)
            return sum + bytes.findLastIndex((byte) => byte !== 0)
          }, 0),
        ),
      )

    test('`diskUsage` agrees with du, and after `compact` estimates the live data of all replicas', async () => {
      for (let i = 0; i < 3; i++) await fill()
      // Background work may change the files between the two measurements.
      const differenceKibibytes = async (): Promise<number> =>
        Math.abs((await db.diskUsage()).diskBytes / 1024 - directories.reduce((sum, at) => sum + duKibibytes(at), 0))
      await expect.poll(differenceKibibytes, { timeout: 60_000 }).toBeLessThan(directories.length)
      await db.compact()
      const { liveBytes } = await db.diskUsage()
      expect(liveBytes / directories.length / dataBytes).toBeCloseTo(1, 0)
    })

    test.each<[string, () => Promise<unknown>, number]>([
      ['overwritten', fill, 1],
      ['deleted', () => Promise.all(keys.slice(keyCount / 10).map((key) => db.del(key))), 0.1],
      ['expired', fillExpired, 0],
      ['cleared', () => db.clear({ prefix: `${prefix}key` }), 0],
    ])('`compact` removes %s records from the files', async (_name, makeGarbage, liveShare) => {
      await fill()
      await db.compact()
      await makeGarbage()
      await db.compact()
      expect(storedBytes()).toBeLessThan((liveShare + 0.1) * dataBytes)
      expect(await db.keys().toArray()).toHaveLength(liveShare * keyCount)
    })

    if (hasIndexes)
      test('`compact` removes the entries of an index that has just been dropped, and keeps those of others', async () => {
        await db.createIndex('kept', { paths: ['n'] })
        await db.createIndex('dropped', { paths: ['list'] })
        const listOf = (): string[] => Array.from({ length: 100 }, () => randomBytes(75).toString('base64'))
        await Promise.all(keys.map((key, n) => db.put(key, { n, list: listOf() })))
        await db.compact()
        const before = storedBytes()
        await db.dropIndex('dropped')
        await db.compact()
        expect(storedBytes()).toBeLessThan(0.6 * before)
        expect(await db.query('kept').toArray()).toHaveLength(keyCount)
        await db.dropIndex('kept')
      })
  })
}

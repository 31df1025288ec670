import { test } from 'vitest'
import type { Database } from '../database.js'

/** The kind of bucket in which a suite runs. `@caskade/server/bucket-kinds` has the names of the differences. */
export interface SuiteKind {
  differs(name: string): boolean
  unlessRefused(name: string, run: () => unknown): Promise<void>
}

export const withoutDifferences: SuiteKind = {
  differs: () => false,
  unlessRefused: async (_name, run) => void (await run()),
}

/** Returns a `test` function for tests that a multi-master bucket refuses because of that difference. */
export const testUnlessRefused =
  (kind: SuiteKind, name: string) =>
  (title: string, run: () => Promise<unknown>): void =>
    test(title, () => kind.unlessRefused(name, run))

/** Writes the records one by one, which works in both kinds of bucket. */
export const putAll = (db: Database, records: readonly (readonly [string, unknown])[]): Promise<number[]> =>
  Promise.all(records.map(([key, value]) => db.put(key, value)))

import { type IndexQuery, isOfCollection, type StoreIndexes } from '@caskade/engine'
import { latin1, type StoredRecord, type StoredRecords, storedRecord } from '../support/stored-records.js'
import { type Contents, Disagreement, expectSame, shown } from './contents.js'
import { indexedPrefix, undoneMark } from './operations.js'
import { until } from './until.js'

/** Each index is named after its path. These are all values that records have there. */
const indexValues = { group: [0, 1, 2], tags: ['x', 'y', 'z'] }
export const indexNames: readonly string[] = Object.keys(indexValues)

/** Resolves when all are ready. */
export async function createIndexes(indexes: StoreIndexes): Promise<void> {
  for (const name of indexNames) await indexes.create(name, { prefix: indexedPrefix, paths: [name] })
  await until('the indexes are ready', async () => (await indexes.list()).every(({ isReady }) => isReady))
}

const matches = ([key, { tag, value }]: [string, StoredRecord], name: string, wanted: unknown): boolean =>
  key.startsWith(indexedPrefix) && !isOfCollection(tag) && [JSON.parse(value)[name]].flat().includes(wanted)

async function queried(indexes: StoreIndexes, name: string, query: IndexQuery): Promise<StoredRecords> {
  const { entries, cursor } = await indexes.query(name, query)
  const rest = cursor === undefined ? [] : await queried(indexes, name, { ...query, cursor })
  return new Map([...entries.map(storedRecord), ...rest])
}

/** Writes may go on meanwhile. */
export async function expectOnlyMatches(indexes: StoreIndexes): Promise<void> {
  for (const entry of await queried(indexes, 'group', { eq: [1] }))
    if (!matches(entry, 'group', 1) || entry[1].value.includes(undoneMark))
      throw new Disagreement(`a query of an index for group 1 gives ${shown(entry)}`)
}

export async function compareIndexes(where: string, indexes: StoreIndexes, contents: Contents): Promise<void> {
  for (const [name, values] of Object.entries(indexValues)) {
    const what = `the index ${name} of ${where} differs from the records`
    for (const value of values) {
      const expected = new Map([...contents].filter((entry) => matches(entry, name, value)))
      expectSame(what, await queried(indexes, name, { eq: [value] }), expected)
    }
    // A query passes over entries without a record.
    let cursor: string | undefined
    do {
      const step = await indexes.check(name, cursor)
      const wrong = [...step.missing, ...step.extra]
      if (wrong.length > 0) throw new Disagreement(`${what}: its check names ${shown(wrong.map(latin1))}`)
      cursor = step.cursor
    } while (cursor !== undefined)
  }
}

import { isDeepStrictEqual } from 'node:util'
import { type BorrowedRecord, isOfCollection, storedCollection, valueTag, withMembers } from '@caskade/engine'
import { latin1, type StoredRecord, type StoredRecords } from '../support/stored-records.js'
import { hourMs, type Model, unexpired } from './model.js'
import { memberPattern } from './operations.js'

/** Records as copies must agree on them: without expired ones, and without pages that wait for the collector. */
export type Contents = ReadonlyMap<string, StoredRecord & { readonly members?: string }>

/** The product has broken a promise. Any other error may also be one of the test. */
export class Disagreement extends Error {
  override name = 'Disagreement'
}

export function contentsOf(records: StoredRecords): Contents {
  const heads = [...unexpired(records)].filter(([, { tag }]) => tag !== valueTag.page)
  return new Map(
    heads.map(([key, record]) => [
      key,
      isOfCollection(record.tag) ? { ...record, members: membersOf(records, key) } : record,
    ]),
  )
}

/** As JSON, with scores, values and ids. Throws if the pages do not fit their head. */
export function membersOf(records: StoredRecords, key: string): string {
  const find = (name: string): BorrowedRecord | undefined => {
    const record = records.get(name)
    const bytes = Buffer.from(record?.value ?? '', 'latin1')
    return record && { ...record, bytes, valueStart: 0, valueEnd: bytes.length, sequence: 0, stamp: record.version }
  }
  const pages = {
    borrow: (source: Uint8Array, start: number, end: number) => find(latin1(source.subarray(start, end))),
  }
  const head = [pages, Buffer.from(key, 'latin1'), find(key)!] as const
  try {
    storedCollection(...head)!.check()
    return latin1(withMembers(...head).bytes)
  } catch (cause) {
    throw new Disagreement(`the pages of ${JSON.stringify(key)} do not fit its head`, { cause })
  }
}

/** Some routes take a time to live, so their expiries are only near the full hour. */
export const modelOf = (contents: Contents): Model =>
  new Map(
    Array.from(contents, ([key, { tag, value, members, expiresAt }]) => {
      const content = members === undefined ? [value] : [...(members.match(memberPattern) ?? [])]
      if (tag === valueTag.hash || tag === valueTag.set) content.sort()
      return [key, { tag, content, expiresAt: Math.round(expiresAt / hourMs) * hourMs }]
    }),
  )

export const shown = (value: unknown): string => JSON.stringify(value)?.replace(/([._])\1{3,}/g, '…') ?? 'nothing'

export function expectSame(
  what: string,
  found: ReadonlyMap<string, object>,
  expected: ReadonlyMap<string, object>,
): void {
  for (const key of new Set([...found.keys(), ...expected.keys()]))
    if (!isDeepStrictEqual(found.get(key), expected.get(key)))
      throw new Disagreement(`${what}: ${shown(key)} has ${shown(found.get(key))}, not ${shown(expected.get(key))}`)
}

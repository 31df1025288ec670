import { Buffer } from 'node:buffer'
import type { TableContents } from '../table/table-cursor.js'

/** Each new table tries so many dictionaries at most. A try takes about as long as a thousand records. */
const dictionariesMax = 4

/**
 * Returns the inputs of a compaction with one object for all equal dictionaries, and the dictionaries that the new tables
 * should take over: the one with the most records first.
 */
export function shareDictionaries(inputs: readonly TableContents[]): {
  tables: TableContents[]
  dictionaries: Uint8Array[]
} {
  const distinct: { dictionary: Uint8Array; records: number }[] = []
  const tables = inputs.map((table) => {
    const { dictionary, properties } = table.sections
    // The values of a table without a dictionary may never have met the compressor.
    if (dictionary.length === 0) return table
    let existing = distinct.find((each) => Buffer.compare(each.dictionary, dictionary) === 0)
    if (existing === undefined) {
      existing = { dictionary, records: 0 }
      distinct.push(existing)
    }
    existing.records += properties.entries
    return { ...table, sections: { ...table.sections, dictionary: existing.dictionary } }
  })
  distinct.sort((a, b) => b.records - a.records)
  return { tables, dictionaries: distinct.slice(0, dictionariesMax).map(({ dictionary }) => dictionary) }
}

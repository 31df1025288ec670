import { Buffer } from 'node:buffer'
import type { TableContents } from '../table/table-cursor.js'

/**
 * Maximum number of the input tables' compression dictionaries that each output table tests for reuse. One test takes
 * about as long as processing a thousand records.
 */
const dictionariesMax = 4

/**
 * Deduplicates the compression dictionaries of a compaction's inputs. Returns the input tables, in which equal
 * dictionaries are the same object, and the dictionaries that output tables may reuse, ordered by descending record
 * count.
 */
export function shareDictionaries(inputs: readonly TableContents[]): {
  tables: TableContents[]
  dictionaries: Uint8Array[]
} {
  const distinct: { dictionary: Uint8Array; records: number }[] = []
  const tables = inputs.map((table) => {
    const { dictionary, properties } = table.sections
    // Do not offer an empty dictionary for reuse: its table may have been written without compression.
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

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RecordView } from '../../log/record.js'
import { noRangeTombstones } from '../range/range-tombstones.js'
import { VisibleVersions } from './visible-versions.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const record = (key: string, sequence: number) =>
  Object.assign(new RecordView(), { keyBytes: bytes(key), keyEnd: key.length, sequence })

/** A random write: either a put of one key, or a range deletion of all keys from that key onwards. */
const write = fc.record({ key: fc.constantFrom('a', 'b', 'long key '.repeat(40)), range: fc.boolean() })
const snapshots = fc.uniqueArray(fc.nat(14), { maxLength: 4 }).map((all) => all.sort((a, b) => a - b))

test('keeps exactly the records that are visible, at some snapshot or without one', async () => {
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 14 }), snapshots, (writes, snapshots) => {
      let rangeTombstones = noRangeTombstones
      const records: RecordView[] = []
      for (const [i, { key, range }] of writes.entries()) {
        if (range) rangeTombstones = rangeTombstones.with(bytes(key), undefined, i + 1, snapshots)
        else records.push(record(key, i + 1))
      }
      records.sort((a, b) => Buffer.compare(a.keyBytes, b.keyBytes) || b.sequence - a.sequence)
      const seen = new Set<RecordView>()
      for (const sequenceMax of [...snapshots, Infinity]) {
        for (const key of ['a', 'b', 'long key '.repeat(40)]) {
          const newest = records.find(
            ({ keyBytes, sequence }) => Buffer.compare(keyBytes, bytes(key)) === 0 && sequence <= sequenceMax,
          )
          const deleted = rangeTombstones.newestCovering(bytes(key), 0, key.length, sequenceMax)
          if (newest !== undefined && newest.sequence > deleted) seen.add(newest)
        }
      }
      const versions = new VisibleVersions(rangeTombstones, snapshots)
      const kept = records.filter((each) => !versions.isHidden(each))
      expect(kept).toEqual(records.filter((each) => seen.has(each)))
    }),
  )
})

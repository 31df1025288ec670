import { expect, test } from 'vitest'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors/errors.js'
import type { AppendFile } from '../../io/storage.js'
import { asRecordFields, defaultOptions, put } from '../../testing/memory-table.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { openTable } from '../open-table.js'
import { noRangeTombstones } from '../range/range-tombstones.js'
import { BlockCache } from '../table/block-cache.js'
import { TableOutput } from './table-output.js'

const file = { path: '/store/000001.sst', number: 1 }

/** Makes the storage corrupt one byte of each append. */
function corrupting(storage: PowerCutStorage): PowerCutStorage {
  const { create } = storage
  storage.create = (path: string): AppendFile => {
    const target = create.call(storage, path)
    const { append } = target
    return Object.assign(target, {
      append(bytes: Uint8Array) {
        const other = bytes.slice()
        other[Math.min(100, other.length - 1)]! ^= 4
        append.call(target, other)
      },
    })
  }
  return storage
}

function write(storage: PowerCutStorage) {
  storage.makeDirectory('/store')
  const output = new TableOutput(storage, [file], Infinity, { ...defaultOptions, blockBytes: 200 }, noRangeTombstones)
  for (let i = 0; i < 50; i++) {
    const record = asRecordFields(put(`key${i + 10}`, `value ${i}`))
    output.add(record, hashKey(record.keyBytes, record.keyStart, record.keyEnd))
  }
  return output.finish()
}

test('a mapped table is read back after it was written, so its readers need not check it', () => {
  const storage = new PowerCutStorage({ mapped: true })
  expect(write(storage)).toMatchObject([{ number: 1, entries: 50, checked: true }])
  expect(() => write(corrupting(new PowerCutStorage({ mapped: true })))).toThrow(CorruptionError)
  const reader = openTable(storage, file.path, file.number, new BlockCache(0))
  expect(reader.anyCold).toBe(true)
  reader.markVerified()
  expect(reader.anyCold).toBe(false)
  reader.close()
})

test('a table that is read with pread is checked by each read', () => {
  const storage = new PowerCutStorage({ mapped: false })
  expect(write(storage)).toMatchObject([{ number: 1, checked: false }])
  const reader = openTable(storage, file.path, file.number, new BlockCache(0))
  reader.markVerified()
  expect(reader.anyCold).toBe(true)
  reader.close()
})

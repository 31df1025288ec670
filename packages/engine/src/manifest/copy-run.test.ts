import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { readWhole } from '../io/read-whole.js'
import { writeWhole } from '../io/write-whole.js'
import { encryptedOn } from '../testing/encrypted-disk.js'
import { RecordedDisk } from '../testing/recorded-disk.js'
import { runCopy } from './copy-run.js'

const job = { type: 'copy', from: '/store/from', to: '/store/to' } as const

test.each([
  [0, 0],
  [5, 1],
  [1 << 20, 1],
  [(1 << 20) + 3, 2],
])('a copy of the first %i bytes takes %i writes and an fsync', (bytes, writes) => {
  const files = new RecordedDisk()
  const content = randomBytes(bytes + 2)
  files.write(job.from, content)
  runCopy(files.storage, { ...job, bytes })
  expect(files.takeCalls()).toEqual(['create to', ...Array(writes).fill('append to'), 'sync to'])
  expect(content.subarray(0, bytes).equals(readWhole(files.disk, job.to))).toBe(true)
  expect(files.disk.openFiles).toBe(0)
})

test.each(['create to', 'read from', 'append to', 'sync to'])('a copy that fails at "%s" closes its files', (call) => {
  const files = new RecordedDisk('from')
  files.failOnce(call)
  expect(() => runCopy(files.storage, { ...job, bytes: 4 })).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
  expect(files.disk.openFiles).toBe(0)
})

test('an encrypted file is copied whole, as it is on disk', () => {
  const { disk } = new RecordedDisk()
  const storage = encryptedOn(disk)
  const [from, to] = ['/store/MANIFEST-000001', '/store/MANIFEST-000002']
  writeWhole(storage, from, Buffer.from('plain text'))
  runCopy(storage, { type: 'copy', from, to, bytes: 10 })
  expect(readWhole(disk, to)).toEqual(readWhole(disk, from))
  expect(disk.size(to)).toBeGreaterThan(10)
})

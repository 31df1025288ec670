import { expect, test, vi } from 'vitest'
import { RecordedDisk } from '../testing/recorded-disk.js'
import { moveToLost } from './lost-files.js'

test('without corrupt files, no directory is created', () => {
  const files = new RecordedDisk()
  expect([moveToLost(files.storage, '/store', []), files.takeCalls()]).toEqual([[], []])
})

test('files are durable in lost/ before they are removed, and overwrite none from earlier repairs', () => {
  const files = new RecordedDisk('a', 'b', 'lost/b', 'lost/b.1')
  expect(moveToLost(files.storage, '/store', ['/store/a', '/store/b'])).toEqual(['/store/lost/a', '/store/lost/b.2'])
  expect(files.takeCalls()).toEqual([
    ...['makeDirectory lost', 'link lost/a', 'link lost/b.2', 'syncDirectory lost'],
    ...['remove a', 'remove b'],
  ])
})

test('a file that cannot be linked is copied', () => {
  const files = new RecordedDisk('000001.sst')
  vi.spyOn(files.disk, 'link').mockReturnValue(false)
  const [lost] = moveToLost(files.storage, '/store', ['/store/000001.sst'])
  expect([files.read(lost!), files.disk.list('/store')]).toEqual(['000001.sst', []])
})

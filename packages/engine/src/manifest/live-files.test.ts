import { expect, test } from 'vitest'
import { CaskadeError } from '../errors.js'
import { InlineJobs } from '../testing/inline-jobs.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { LiveFiles } from './live-files.js'
import { ManifestLog } from './manifest-log.js'
import { applyEdit, emptyState, type TableEntry } from './manifest-state.js'

function liveFiles() {
  const disk = new PowerCutStorage({ mapped: false })
  disk.makeDirectory('/store')
  const files = ['/store/000010.sst', '/store/000011.sst']
  for (const file of files) disk.create(file).close()
  const state = { ...emptyState(), nextFile: 100 }
  applyEdit(state, { addTables: [10, 11].map((number) => ({ number, smallestKey: '', largestKey: '' }) as TableEntry) })
  const failures: unknown[] = []
  const live: LiveFiles = new LiveFiles(ManifestLog.begin(disk, '/store', state), new InlineJobs(disk), (error) => {
    failures.push(error)
    live.halt()
  })
  const tables = () => disk.list('/store').filter((name) => name.endsWith('.sst'))
  return { disk, live, failures, files, tables }
}

test('after a failed sync of the manifest no file is removed, though the next sync would succeed', async () => {
  const { disk, live, failures, files, tables } = liveFiles()
  const { syncFile } = disk
  disk.syncFile = () => {
    disk.syncFile = syncFile
    throw new CaskadeError('CASKADE_IO', 'the device failed')
  }
  live.apply({ dropTables: [10] }, [files[0]!])
  live.apply({ dropTables: [11] }, [files[1]!])
  await live.drain()
  expect(failures).toHaveLength(1)
  expect(tables()).toHaveLength(2)
})

test('without a free descriptor, obsolete files wait for the next change', async () => {
  const { disk, live, failures, files, tables } = liveFiles()
  const { syncFile } = disk
  disk.syncFile = () => {
    throw new CaskadeError('CASKADE_EXHAUSTED', 'too many open files')
  }
  live.apply({ dropTables: [10] }, [files[0]!])
  await live.drain()
  expect(tables()).toHaveLength(2)
  disk.syncFile = syncFile
  live.apply({ dropTables: [11] }, [files[1]!])
  await live.drain()
  expect(failures).toEqual([])
  expect(tables()).toEqual([])
})

import { expect, test } from 'vitest'
import { RecordedDisk } from '../testing/recorded-disk.js'
import { memberRefusal } from './member-directory.js'

const directories = ['/store', '/store/cluster/node', '/store/cluster/journal', '/store/cluster/backlog']

test.each([
  [[], []],
  [['cluster/MEMBER'], directories.slice(0, 3)],
  [['cluster/node/CURRENT', 'cluster/journal/CURRENT'], directories.slice(0, 3)],
  [['cluster/node/CURRENT'], []],
  [['cluster/journal/CURRENT'], []],
  [['other/MEMBER'], []],
])('with the files %j, only a member may write to %j', (files, refused) => {
  const { storage } = new RecordedDisk(...files)
  const all = [...directories, '/store/other/node']
  expect(all.filter((directory) => memberRefusal(storage, directory) !== undefined)).toEqual(refused)
})

test('the refusal names the directory, and says what to do instead', () => {
  expect(memberRefusal(new RecordedDisk('cluster/MEMBER').storage, '/store')).toMatchObject({
    code: 'CASKADE_READ_ONLY',
    message: expect.stringMatching(/^\/store belongs to a member of a cluster.*"caskade backup"$/),
  })
})

import { chmodSync, mkdtempDisposableSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createLog } from './log-file.js'

test.each([
  [undefined, '600'],
  ['644', '600'],
  ['602', '600'],
  ['640', '640'],
])('a log file that had the mode %s has %s, also after a rotation', (before, after) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'caskade-log-'))
  const file = join(directory.path, 'node.log')
  const prepare = (): void => {
    if (before === undefined) return
    writeFileSync(file, '')
    chmodSync(file, before)
  }
  prepare()
  const log = createLog({ level: 'info', file })
  renameSync(file, `${file}.1`)
  prepare()
  log.reopen()
  log.close()
  expect([`${file}.1`, file].map((path) => (statSync(path).mode & 0o777).toString(8))).toEqual([after, after])
})

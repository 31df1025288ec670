import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as mmap from '@caskade/mmap'
import { expect, onTestFinished, test } from 'vitest'
import { openReadFile } from './node-read-file.js'

test.runIf(mmap.available())('the bytes of a closed file are zeros, and their buffer is not detached', () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-unmap-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'file')
  writeFileSync(path, Uint8Array.of(1, 2))
  const file = openReadFile(path, mmap, () => true)
  const bytes = file.mapping!
  expect([...bytes]).toEqual([1, 2])
  file.close()
  expect([...bytes]).toEqual([0, 0])
})

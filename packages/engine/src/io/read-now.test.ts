import fs from 'node:fs'
import { fileURLToPath } from 'node:url'
import * as mmap from '@caskade/mmap'
import { expect, onTestFinished, test } from 'vitest'
import { Descriptor } from './descriptor.js'
import { nonBlockingReader } from './read-now.js'

const path = fileURLToPath(import.meta.url)
const unsupported = {
  ...mmap,
  readCached: () => {
    throw new mmap.MmapError('preadv2', 'EOPNOTSUPP', 'not on this file system')
  },
}

test.each([undefined, unsupported])(
  'without the help of the kernel, reads after a slow one are refused (%#)',
  (native) => {
    const file = new Descriptor('open', path, fs.constants.O_RDONLY)
    onTestFinished(() => file.close())
    let [nowMs, readMs] = [0, 0.01]
    const readNow = nonBlockingReader(native, () => (nowMs += readMs))
    const target = Buffer.alloc(20)
    const done = (reads: number) => Array.from({ length: reads }, () => readNow(file, target, 3)).filter(Boolean).length
    expect(done(100)).toBe(100)
    expect(target).toEqual(fs.readFileSync(path).subarray(3, 23))
    readMs = 0.3
    expect(done(650)).toBe(10)
    readMs = 0.01
    expect(done(100)).toBe(100)
  },
)

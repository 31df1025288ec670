import { execFile } from 'node:child_process'
import {
  closeSync,
  copyFileSync,
  fstatSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  adviseFile,
  available,
  fallocate,
  flock,
  type MapOptions,
  map,
  readCached,
  unavailableReason,
} from './index.js'

const run = promisify(execFile)
const page = 64 * 1024
let directory: string
let file: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'caskade-mmap-'))
  file = join(directory, 'file')
})
afterAll(() => rmSync(directory, { recursive: true, force: true }))

function open(content: Uint8Array | string, flags = 'r+'): number {
  writeFileSync(file, content)
  return openSync(file, flags)
}

function failure(action: () => unknown): { code: unknown; errno: unknown; message: string } {
  try {
    action()
  } catch (error) {
    const { code, errno, message } = error as NodeJS.ErrnoException
    return { code, errno, message }
  }
  throw new Error('expected a failure')
}

test('is available here', () => {
  expect(unavailableReason()).toBeUndefined()
  expect(available()).toBe(true)
})

test('loads only the compiled file of koffi', () => {
  available()
  const loaded = Object.keys(createRequire(import.meta.url).cache).filter((path) => path.includes('koffi'))
  expect(loaded.map((path) => basename(path))).toEqual(['koffi.node'])
})

describe('map', () => {
  test('reads a file, after its descriptor is closed', () => {
    const fd = open('hello, map')
    const mapping = map(fd)
    closeSync(fd)
    expect(Buffer.from(mapping.bytes).toString()).toBe('hello, map')
    expect(mapping.length).toBe(10)
    mapping.close()
    expect(mapping.closed).toBe(true)
  })

  test('writes reach the file, other mappings and the disk', () => {
    const fd = open(new Uint8Array(2 * page))
    const mapping = map(fd, { access: 'write' })
    const reader = map(fd)
    mapping.bytes.set(Buffer.from('shared'), page + 5)
    expect(Buffer.from(reader.bytes.subarray(page + 5, page + 11)).toString()).toBe('shared')
    mapping.sync(page + 5, 6)
    mapping.sync()
    mapping.sync(0, page, { background: true })
    expect(
      readFileSync(file)
        .subarray(page + 5, page + 11)
        .toString(),
    ).toBe('shared')
    mapping.close()
    reader.close()
    closeSync(fd)
  })

  test('a write to a mapping for reading does not change the file', () => {
    const fd = open('original', 'r')
    const mapping = map(fd)
    mapping.bytes[0] = 0x4f
    expect(readFileSync(file, 'latin1')).toBe('original')
    mapping.close()
    closeSync(fd)
  })

  test('any offset and length', () => {
    const content = Buffer.from(Array.from({ length: 3 * page }, (_, i) => i % 251))
    const fd = open(content)
    for (const [offset, length] of [
      [1, 10],
      [page - 1, 2],
      [page, page],
      [page + 1, 2 * page - 1],
      [3 * page - 1, 1],
    ] as const) {
      using mapping = map(fd, { offset, length })
      expect(Buffer.compare(mapping.bytes, content.subarray(offset, offset + length))).toBe(0)
      mapping.advise('huge-pages')
      mapping.advise('will-need')
      mapping.advise('dont-need', length - 1, 1)
      expect(mapping.bytes[length - 1]).toBe(content[offset + length - 1])
    }
    closeSync(fd)
  })

  test('resident counts pages', () => {
    const fd = open(new Uint8Array(4 * page))
    using mapping = map(fd)
    mapping.bytes.fill(0)
    const { pages, residentPages } = mapping.resident()
    expect(residentPages).toBe(pages)
    expect(mapping.resident(1, 1)).toEqual({ pages: 1, residentPages: 1 })
    expect(mapping.resident(0, 0)).toEqual({ pages: 0, residentPages: 0 })
    closeSync(fd)
  })

  test.each<[string, MapOptions, string]>([
    ['past the end', { length: 101 }, '101 bytes at offset 0'],
    ['offset past the end', { offset: 101 }, 'offset 101'],
    ['negative offset', { offset: -1, length: 5 }, 'offset -1'],
    ['fraction', { length: 1.5 }, '1.5 bytes'],
    ['not a number', { offset: Number.NaN }, 'NaN'],
    ['empty range', { length: 0 }, 'empty range'],
    ['unknown access', { access: 'execute' as 'read' }, '"execute"'],
  ])('refuses: %s', (_name, options, message) => {
    const fd = open(new Uint8Array(100))
    const { code, errno, message: text } = failure(() => map(fd, options))
    closeSync(fd)
    expect([code, errno]).toEqual(['EINVAL', -22])
    expect(text).toContain(message)
  })

  test('refuses an empty file, a closed or impossible descriptor, a directory, a wrong mode', () => {
    const fd = open('')
    expect(failure(() => map(fd))).toMatchObject({ code: 'EINVAL', errno: -22 })
    closeSync(fd)
    expect(failure(() => map(fd))).toMatchObject({ code: 'EBADF', errno: -9 })
    for (const bad of [-1, 1.5, 2 ** 40, Number.NaN]) expect(failure(() => map(bad)).code).toBe('EBADF')
    const directoryFd = openSync(directory, 'r')
    expect(failure(() => map(directoryFd)).code).toBe('ENODEV')
    closeSync(directoryFd)
    const readOnly = open('x', 'r')
    const error = failure(() => map(readOnly, { access: 'write' }))
    expect(error).toMatchObject({ code: 'EACCES', errno: -13 })
    expect(error.message).toContain("'r+'")
    closeSync(readOnly)
  })

  test('methods check their range', () => {
    const fd = open(new Uint8Array(100))
    using mapping = map(fd)
    expect(failure(() => mapping.advise('random', 50, 51)).code).toBe('EINVAL')
    expect(failure(() => mapping.advise('eager' as 'random')).code).toBe('EINVAL')
    expect(failure(() => mapping.sync(-1, 5)).code).toBe('EINVAL')
    expect(failure(() => mapping.resident(101)).code).toBe('EINVAL')
    closeSync(fd)
  })
})

test('copyTo reads a mapping before and after its bytes are used, but not after it is closed', () => {
  const fd = openSync(process.execPath, 'r')
  const [offset, length] = [5, 1 << 20]
  const [mapping, unused] = [map(fd, { offset, length }), map(fd, { length })]
  const expected = Buffer.alloc(16)
  readSync(fd, expected, 0, 16, offset + length - 16)
  closeSync(fd)
  const copy = (start: number, bytes = 16): Buffer => {
    const target = Buffer.alloc(bytes)
    mapping.copyTo(target, start)
    return target
  }
  expect([copy(length - 16), copy(length, 0).length]).toEqual([expected, 0])
  expect(() => copy(length - 15)).toThrow('not within the mapping')
  expect(mapping.bytes).toBe(mapping.bytes)
  expect(copy(length - 16)).toEqual(expected)
  for (const each of [mapping, unused]) {
    each.close()
    expect(each.closed).toBe(true)
    expect(() => each.bytes).toThrow('closed')
    expect(() => each.copyTo(expected, 0)).toThrow('closed')
  }
})

describe('flock', () => {
  test('also excludes other open files of the same process', () => {
    const a = open('')
    const b = openSync(file, 'r+')
    flock(a, 'exclusive')
    expect(failure(() => flock(b, 'exclusive'))).toMatchObject({ code: 'EWOULDBLOCK' })
    expect(failure(() => flock(b, 'shared')).message).toContain('shared')
    flock(a, 'shared')
    flock(b, 'shared')
    expect(failure(() => flock(a, 'exclusive')).code).toBe('EWOULDBLOCK')
    flock(b, 'unlock')
    flock(a, 'exclusive')
    closeSync(a)
    flock(b, 'exclusive')
    closeSync(b)
    expect(failure(() => flock(b, 'exclusive'))).toMatchObject({ code: 'EBADF', errno: -9 })
    expect(failure(() => flock(-1, 'exclusive')).code).toBe('EBADF')
    expect(failure(() => flock(0, 'wait' as 'shared')).code).toBe('EINVAL')
  })
})

describe('fallocate', () => {
  test('extends the file, allocates its space and keeps its content', () => {
    const fd = open('kept')
    fallocate(fd, 0, 1024 * 1024)
    const { size, blocks } = fstatSync(fd)
    expect(size).toBe(1024 * 1024)
    expect(blocks * 512).toBeGreaterThanOrEqual(size)
    fallocate(fd, 0, 10)
    expect(fstatSync(fd).size).toBe(size)
    const content = readFileSync(file)
    expect(content.subarray(0, 4).toString()).toBe('kept')
    expect(content.subarray(4).every((byte) => byte === 0)).toBe(true)
    ftruncateSync(fd, 0)
    closeSync(fd)
  })

  test('fills a hole', () => {
    const fd = open('')
    ftruncateSync(fd, 1024 * 1024)
    fallocate(fd, 0, 1024 * 1024)
    expect(fstatSync(fd).blocks * 512).toBeGreaterThanOrEqual(1024 * 1024)
    closeSync(fd)
  })

  test('errors', () => {
    const fd = open('', 'r')
    expect(failure(() => fallocate(fd, 0, 10)).code).toBe('EBADF')
    expect(failure(() => fallocate(fd, 0, 0)).code).toBe('EINVAL')
    expect(failure(() => fallocate(fd, -1, 10)).code).toBe('EINVAL')
    closeSync(fd)
    expect(failure(() => fallocate(fd, 0, 10)).code).toBe('EBADF')
    const writable = open('')
    expect(['ENOSPC', 'EFBIG']).toContain(failure(() => fallocate(writable, 0, 2 ** 52)).code)
    closeSync(writable)
  })
})

describe('in another process', () => {
  async function child(scenario: string): Promise<unknown> {
    writeFileSync(file, Buffer.alloc(2 * page, 'x'))
    const program = fileURLToPath(new URL('./testing/mapping-process.js', import.meta.url))
    const { stdout } = await run(process.execPath, ['--expose-gc', program, scenario, file])
    return JSON.parse(stdout)
  }

  test.runIf(process.platform === 'linux')(
    'after close without detaching, arrays read zeros, and their addresses are freed when they are gone',
    async () => {
      const read = [
        [0, 7],
        [0, 0],
      ]
      expect(await child('not-detached')).toEqual({ read, isFileMapped: false, freed: 2, file: 'xx' })
    },
  )

  test('after close, arrays are empty and calls throw', async () => {
    const expected = {
      lengths: [0, 0, 0, 0],
      hot: 'undefined',
      dataView: 'TypeError',
      copy: '',
      write: 'RangeError',
      property: 'EBADF',
      advise: 'EBADF',
      sync: 'EBADF',
      resident: 'EBADF',
    }
    const results = (await child('stale-views')) as { write: string }[]
    // The class of this error depends on the version of Node.
    for (const result of results) if (result.write === 'TypeError') result.write = 'RangeError'
    expect(results).toEqual([expected, expected])
    expect(readFileSync(file, 'latin1')).toBe('x'.repeat(2 * page))
  })

  test('a buffer that was transferred contains zeros after close', async () => {
    expect(await child('transferred')).toBe(0)
  })

  test('garbage collection after close', async () => {
    expect(await child('collected')).toBe('survived')
  })

  test('10,000 mappings leak neither memory nor descriptors', async () => {
    type Outcome = { grownBytes: number; mappings: number; descriptors: number }
    const { grownBytes, mappings, descriptors } = (await child('cycles')) as Outcome
    expect(mappings).toBe(0)
    expect(descriptors).toBeLessThan(64)
    expect(grownBytes).toBeLessThan(32 * 1024 * 1024)
  })

  test('workers may leave mappings open', async () => {
    const closedIsEmpty = [0, 2 * page, 2 * page]
    expect(await child('workers')).toEqual({ lengths: closedIsEmpty, sum: 'x'.charCodeAt(0) + 3 })
  })

  test('without koffi the package loads, and `unavailableReason` says why it does not work', async () => {
    const bare = mkdtempSync(join(directory, 'bare-'))
    const built = fileURLToPath(new URL('.', import.meta.url))
    for (const name of readdirSync(built)) if (name.endsWith('.js')) copyFileSync(join(built, name), join(bare, name))
    writeFileSync(join(bare, 'package.json'), '{"type":"module"}')
    writeFileSync(
      join(bare, 'main.js'),
      `import { available, unavailableReason, map, flock, fallocate } from './index.js'
       const code = (call) => { try { call() } catch (error) { return error.code } }
       const codes = [code(() => map(0)), code(() => flock(0, 'shared')), code(() => fallocate(0, 0, 1))]
       console.log(JSON.stringify([available(), unavailableReason(), ...codes]))`,
    )
    const { stdout } = await run(process.execPath, [join(bare, 'main.js')], { env: { ...process.env, NODE_PATH: '' } })
    expect(JSON.parse(stdout)).toEqual([false, expect.stringContaining('koffi'), 'ENOSYS', 'ENOSYS', 'ENOSYS'])
  })
})

test('readCached reads what is in the page cache, up to the end of the file', () => {
  const content = Uint8Array.from({ length: 3 * page }, (_, i) => i % 251)
  const fd = open(content)
  const target = new Uint8Array(content.length)
  expect(failure(() => readCached(fd, target, -1)).code).toBe('EINVAL')
  expect(failure(() => readCached(-1, target, 0)).code).toBe('EBADF')
  try {
    expect(readCached(fd, target, 5)).toBe(content.length - 5)
    expect(Buffer.compare(target.subarray(0, -5), content.subarray(5))).toBe(0)
  } catch (error) {
    // The temporary directory may be on tmpfs or overlayfs, where non-blocking reads can be unsupported.
    expect(error).toMatchObject({ syscall: 'preadv2', code: expect.stringMatching(/^E(OPNOTSUPP|NOSYS)$/) })
  }
  closeSync(fd)
})

test('adviseFile accepts its two hints, and rejects other arguments', () => {
  const fd = open('content')
  adviseFile(fd, 'random')
  adviseFile(fd, 'will-need', 2, 1 << 20)
  expect(failure(() => adviseFile(fd, 'dont-need' as never)).code).toBe('EINVAL')
  expect(failure(() => adviseFile(fd, 'will-need', -1)).code).toBe('EINVAL')
  expect(failure(() => adviseFile(-1, 'random')).code).toBe('EBADF')
  closeSync(fd)
})

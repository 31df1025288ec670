import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { lazyImport } from './lazy-import.js'
import { measureOpenFiles, requireSpareFiles } from './open-files.js'

afterEach(() => vi.restoreAllMocks())

const failWith = (code: string) => () => {
  throw Object.assign(new Error(code), { code })
}

/** Lets `free` more files be opened. Returns the descriptors that are open. */
function leaveFree(free: number, code = 'EMFILE'): Set<number> {
  const open = new Set<number>()
  vi.spyOn(fs, 'openSync').mockImplementation(() =>
    open.size < free ? open.add(open.size).size - 1 : failWith(code)(),
  )
  vi.spyOn(fs, 'closeSync').mockImplementation((fd) => void open.delete(fd))
  return open
}

test.each([
  [12, 'EMFILE', false],
  [11, 'EMFILE', true],
  [0, 'ENFILE', true],
  [0, 'ERR_ACCESS_DENIED', false],
])('requireSpareFiles with %i free files and then %s throws: %s', (free, code, throws) => {
  const open = leaveFree(free, code)
  if (throws) expect(() => requireSpareFiles('work')).toThrow(/^cannot work: too many files are open/)
  else requireSpareFiles('work')
  expect(open.size).toBe(0)
})

test('measureOpenFiles follows the limit, and reports no free file if it cannot open one', () => {
  const read = vi.spyOn(fs, 'readFileSync')
  const count = (open: number) => {
    vi.spyOn(fs, 'statSync').mockReturnValue({ size: 0 } as never)
    vi.spyOn(fs, 'readdirSync').mockReturnValue(new Array(open))
  }
  count(30)
  read.mockReturnValue('Max open files   unlimited   unlimited   files\n')
  expect(measureOpenFiles()).toEqual({ limit: Infinity, open: 30 })
  read.mockReturnValue('Max processes   9   9   processes\nMax open files   1024   4096   files\n')
  expect(measureOpenFiles()).toEqual({ limit: 1024, open: 30 })
  read.mockImplementation(failWith('ENOENT'))
  expect(measureOpenFiles()).toEqual({ limit: 1024, open: 30 })
  read.mockImplementation(failWith('EMFILE'))
  expect(measureOpenFiles()).toEqual({ limit: 30, open: 30 })
  vi.spyOn(fs, 'readdirSync').mockImplementation(failWith('EMFILE'))
  expect(measureOpenFiles()).toEqual({ limit: 1024, open: 1024 })
  vi.restoreAllMocks()
  // Forget the limit above.
  measureOpenFiles()
})

test('lazyImport does not import without free files, tries again after a failure, and keeps a success', async () => {
  const load = vi.fn().mockRejectedValueOnce(new Error('gone')).mockResolvedValue('module')
  const loadModule = lazyImport(load)
  leaveFree(0)
  await expect(loadModule()).rejects.toMatchObject({ code: 'CASKADE_EXHAUSTED' })
  expect(load).not.toHaveBeenCalled()
  leaveFree(12)
  await expect(loadModule()).rejects.toThrow('gone')
  expect(await Promise.all([loadModule(), loadModule()])).toEqual(['module', 'module'])
  leaveFree(0)
  expect(await loadModule()).toBe('module')
  expect(load).toHaveBeenCalledTimes(2)
})

test('lazyImport loads a chunk whose dependency was missing at the first attempt', async () => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'caskade-chunks-'))
  onTestFinished(() => fs.rmSync(directory, { recursive: true }))
  const chunk = pathToFileURL(join(directory, 'chunk.mjs'))
  fs.writeFileSync(chunk, "export { answer } from './dependency.mjs'")
  const loadChunk = lazyImport(() => import(chunk.href), chunk)
  await expect(loadChunk()).rejects.toMatchObject({ code: 'ERR_MODULE_NOT_FOUND' })
  fs.writeFileSync(join(directory, 'dependency.mjs'), 'export const answer = 42')
  expect((await loadChunk()).answer).toBe(42)
})

import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { allocatedBytes } from './allocated-bytes.js'
import { installedMmap } from './load-mmap.js'
import { openReadFile } from './node-read-file.js'

function newDirectory(): string {
  const directory = fs.mkdtempSync(join(tmpdir(), 'caskade-allocated-'))
  onTestFinished(() => fs.rmSync(directory, { recursive: true, force: true }))
  return directory
}

test('allocatedBytes agrees with du about sparse files, subdirectories, hard links and symbolic links', async () => {
  const [directory, outside] = [newDirectory(), newDirectory()]
  const at = (name: string): string => join(directory, name)
  fs.mkdirSync(at('a/b'), { recursive: true })
  for (const path of [at('table'), at('a/b/table'), at('sparse'), join(outside, 'table')])
    fs.writeFileSync(path, randomBytes(100_000))
  fs.truncateSync(at('sparse'), 50e6)
  fs.linkSync(at('table'), at('a/linked'))
  fs.linkSync(at('a/b/table'), join(outside, 'linked'))
  fs.symlinkSync(outside, at('outside'))
  fs.symlinkSync(directory, join(outside, 'store'))
  const kibibytes = Number.parseInt(execFileSync('du', ['-sk', directory], { encoding: 'utf8' }), 10)
  expect(Math.ceil((await allocatedBytes(directory)) / 1024)).toBe(kibibytes)
  expect(await allocatedBytes(join(outside, 'store'))).toBe(await allocatedBytes(directory))
})

test('allocatedBytes leaves out files that are removed meanwhile, and fails for a missing directory', async () => {
  const directory = newDirectory()
  const paths = Array.from({ length: 50 }, (_, i) => join(directory, String(i)))
  for (const path of paths) fs.writeFileSync(path, 'bytes')
  const before = await allocatedBytes(directory)
  // Remove the files between the listing of the directory and their measurement.
  const { readdir } = fs.promises
  const listing = vi.spyOn(fs.promises, 'readdir').mockImplementationOnce((async (listed: string) => {
    const names = await readdir(listed)
    for (const path of paths) fs.rmSync(path)
    return names
  }) as typeof readdir)
  syncBuiltinESMExports()
  onTestFinished(() => {
    listing.mockRestore()
    syncBuiltinESMExports()
  })
  expect(await allocatedBytes(directory)).toBeLessThan(before)
  expect(listing.mock.settledResults[0]!.value).toHaveLength(50)
  await expect(allocatedBytes(join(directory, 'missing'))).rejects.toMatchObject({ code: 'CASKADE_IO' })
})

test.each([true, false])(
  'allocatedBytes counts a deleted file until it is closed, with mapping: %s',
  async (isMapped) => {
    const [directory, other] = [newDirectory(), newDirectory()]
    const [empty, path] = [await allocatedBytes(directory), join(directory, 'table')]
    fs.writeFileSync(path, randomBytes(1 << 20))
    const full = await allocatedBytes(directory)
    const file = openReadFile(path, isMapped ? installedMmap() : undefined, () => false)
    expect(await allocatedBytes(directory)).toBe(full)
    fs.rmSync(path)
    expect([await allocatedBytes(directory), await allocatedBytes(other)]).toEqual([empty + (1 << 20), empty])
    file.close()
    expect(await allocatedBytes(directory)).toBe(empty)
  },
)

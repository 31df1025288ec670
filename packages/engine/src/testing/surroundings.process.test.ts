import { execFile, execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { StoreEvent } from '../interface/store.js'
import { openStore } from '../open.js'
import { backends } from './backends.js'
import { canMount } from './can-mount.js'
import { openInlineRecordLog } from './inline-record-log.js'
import { bytes } from './intact-store.js'
import { PowerCutStorage } from './power-cut-storage.js'

const [key, value] = [bytes('key'), bytes('value')]
let parent: string
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'caskade-lost-'))
})
afterEach(() => rmSync(parent, { recursive: true }))

describe.each(backends)('$name', ({ name, open }) => {
  test('each file that the next open needs is missed within a second, and reads go on', async () => {
    for (let index = 0, count = 1; index < count; index++) {
      const disk = new PowerCutStorage({ mapped: true })
      const events: StoreEvent[] = []
      const store = await open(disk, { onEvent: (event) => events.push(event) })
      await store.put(key, value)
      await store.compactRange()
      await store.put(bytes('in the log'), value)
      disk.passSecond()
      expect(store.stats().writesRefused).toBeUndefined()
      const needed = disk.list('/store').filter((file) => !/RESERVE|\.hint/.test(file))
      count = needed.length
      disk.remove(`/store/${needed[index]}`)
      disk.passSecond()
      expect(() => store.putSync(key, value)).toThrow(`${needed[index]} was removed or moved`)
      expect(events.at(-1)).toMatchObject({ level: 'error', name: 'files-lost' })
      expect(store.getSync(key)).toBeDefined()
      await store.close()
      expect(disk.openFiles).toBe(0)
    }
  })

  const inside = (directory: string, pattern: RegExp) =>
    join(directory, readdirSync(directory).findLast((file) => pattern.test(file))!)
  function replace(path: string): void {
    renameSync(path, `${parent}/away`)
    cpSync(`${parent}/away`, path, { recursive: true })
  }
  const contentOf = (directory: string) =>
    readdirSync(directory).map((file) => [file, readFileSync(join(directory, file)).toString('base64')])

  test.each<[string, (directory: string) => void]>([
    ['the directory is removed', (directory) => rmSync(directory, { recursive: true })],
    ['the directory is moved', (directory) => renameSync(directory, `${parent}/away`)],
    ['the directory is replaced', replace],
    ['the log is removed', (directory) => rmSync(inside(directory, /\.log$/))],
    ['the log is replaced', (directory) => replace(inside(directory, /\.log$/))],
    ['the manifest is replaced', (directory) => replace(inside(directory, /^MANIFEST/))],
    ['the lock is removed', (directory) => rmSync(join(directory, 'LOCK'))],
  ])('with durability sync no write is acknowledged after %s', async (_name, change) => {
    const directory = join(parent, 'store')
    await using store = await openStore(directory, { store: name, durability: 'sync' })
    await store.put(key, value)
    change(directory)
    await expect(store.put(key, value)).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    await expect(store.put(key, value)).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
  })

  test('an idle store notices it, and neither it nor one that closes changes the directory that took its place', async () => {
    for (const waits of [true, false]) {
      const directory = join(parent, `store-${waits}`)
      const store = await openStore(directory, { store: name, memtableBytes: 1 << 16, dataFileBytes: 1 << 16 })
      await store.put(key, value)
      replace(directory)
      const before = contentOf(directory)
      if (waits) await vi.waitFor(() => expect(store.stats().writesRefused).toContain('LOCK was replaced'), 30_000)
      await store.close()
      expect(store.stats().readOnlyReason).toContain('LOCK was replaced')
      expect(contentOf(directory)).toEqual(before)
      rmSync(`${parent}/away`, { recursive: true })
    }
  })
})

test.each(['a sync', 'a second'])('a record log notices a removed segment at %s', async (when) => {
  const disk = new PowerCutStorage({ mapped: true })
  const log = await openInlineRecordLog(disk)
  log.append(value, 0, value.length)
  log.commit()
  disk.remove(`/records/${disk.list('/records').find((file) => file.endsWith('.log'))}`)
  if (when === 'a second') disk.passSecond()
  else await expect(log.sync()).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  expect(() => log.append(value, 0, value.length)).toThrow('was removed or moved')
  await log.close()
})

/** Runs a program in a separate process, with `directory` and `openStore` in scope. Returns its output. */
async function run(program: string, niceness = 0): Promise<string> {
  const file = join(parent, 'program.mjs')
  const index = JSON.stringify(new URL('../index.js', import.meta.url).href)
  writeFileSync(file, `import { openStore } from ${index}\nconst directory = process.argv[2]\n${program}`)
  const command = ['-n', `${niceness}`, process.execPath, file, join(parent, 'store')]
  return (await promisify(execFile)('nice', command)).stdout
}

test('a store that is never closed keeps no program alive', async () => {
  expect(await run("console.log(await (await openStore(directory)).put(Buffer.from('a'), Buffer.from('1')))")).toBe(
    '1\n',
  )
})

// The process starts with a nice value of 11. A thread that tried to lower it would either fail (without privileges) or
// show a lower value.
test.runIf(process.platform === 'linux')('background threads do not lower the niceness of the process', async () => {
  const program = `
    import fs from 'node:fs'
    const store = await openStore(directory, { memtableBytes: 4 << 20 })
    const threads = () => fs.readdirSync('/proc/self/task')
    for (let i = 0; i < 6000; i++) await store.put(Buffer.from('key' + i), Buffer.alloc(1000, i))
    await store.flush()
    const nicenessOf = (id) => fs.readFileSync('/proc/self/task/' + id + '/stat', 'latin1').split(') ')[1].split(' ')[16]
    console.log(Math.min(...threads().map(nicenessOf)))
    await store.close()`
  expect(Number(await run(program, 11))).toBeGreaterThan(10)
})

test.runIf(process.platform === 'linux')('the thread that removes damage has the priority of the process', async () => {
  const program = `
    import fs from 'node:fs'
    import os from 'node:os'
    const store = await openStore(directory)
    for (let i = 0; i < 1000; i++) store.putSync(Buffer.from('key' + i), crypto.getRandomValues(Buffer.alloc(1000)))
    await store.flush()
    const table = directory + '/' + fs.readdirSync(directory).find((name) => name.endsWith('.sst'))
    fs.writeSync(fs.openSync(table, 'r+'), 'damage', 500_000)
    store.healing.onDamage = () => true
    for await (const _ of store.healing.checkFiles());
    const before = fs.readdirSync('/proc/self/task')
    await store.healing.discardDamagedBlocks()
    const added = fs.readdirSync('/proc/self/task').filter((id) => !before.includes(id))
    console.log(os.getPriority(Number(added[0])) - os.getPriority())
    await store.close()`
  expect(await run(program)).toBe('0\n')
})

const hasBtrfs = () =>
  spawnSync('mkfs.btrfs', ['--version']).status === 0 && /btrfs/.test(readFileSync('/proc/filesystems', 'latin1'))

test.runIf(process.platform === 'linux' && hasBtrfs() && canMount()).each(['lsm', 'bitcask'])(
  '%s: when another program fills a btrfs, writes end no process',
  async (store) => {
    const [image, disk] = [join(parent, 'image'), join(parent, 'store')]
    mkdirSync(disk)
    writeFileSync(image, '')
    truncateSync(image, 120 << 20)
    execFileSync('mkfs.btrfs', ['-q', image], { stdio: 'ignore' })
    execFileSync('mount', ['-o', 'loop', image, disk])
    const program = `
      import { spawnSync } from 'node:child_process'
      const store = await openStore(directory + '/data', { store: '${store}' })
      await store.put(Buffer.from('a'), Buffer.from('1'))
      await store.sync()
      for (const size of ['1M', '4K']) spawnSync('dd', ['if=/dev/zero', 'of=' + directory + '/' + size, 'bs=' + size])
      await store.put(Buffer.from('b'), Buffer.from('2')).catch((error) => {
        if (error.code !== 'CASKADE_DISK_FULL') throw error
      })
      console.log(String.fromCharCode(...store.getSync(Buffer.from('a'))))`
    try {
      expect(await run(program)).toBe('1\n')
    } finally {
      execFileSync('umount', [disk])
    }
  },
)

import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs, {
  cpSync,
  existsSync,
  fstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { storageSuite } from '../testing/storage-suite.js'
import { type LockMethod, lockByFlockCommand, lockByPerl, lockDirectory, lockFile, lockMethods } from './file-lock.js'
import { installedMmap } from './load-mmap.js'
import { nodeStorage, openNodeStorage } from './node-storage.js'
import { trackLock } from './own-locks.js'

const bodies = [
  { name: 'mapped', make: () => openNodeStorage() },
  { name: 'not mapped', make: () => openNodeStorage({ mmap: 'off' }) },
  { name: 'without FFI', make: () => nodeStorage(undefined, undefined) },
]

for (const { name, make } of bodies) storageSuite(name, make)

const run = promisify(execFile)
const child = fileURLToPath(new URL('../testing/node-storage-process.js', import.meta.url))

/** Mount point of a 1 MiB file system, or `undefined` if this process is not allowed to mount one. */
const tinyDisk = mountTinyDisk()
afterAll(() => {
  if (!tinyDisk) return
  execFileSync('umount', [tinyDisk])
  rmSync(tinyDisk, { recursive: true })
})

function mountTinyDisk(): string | undefined {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-tiny-disk-'))
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', directory], { stdio: 'ignore' })
    return directory
  } catch {
    rmSync(directory, { recursive: true })
    return undefined
  }
}

/** Whether strace is available to inject system call failures. */
const tracing = spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0

let directory: string
let path: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'caskade-node-storage-'))
  path = join(directory, 'file')
})
afterEach(() => rmSync(directory, { recursive: true, force: true }))

test('files are mapped by default, if there is FFI', () => {
  expect(bodies.map(({ make }) => make().mapped)).toEqual([true, false, false])
})

test('a segment has huge pages where it is written without a sync, and there is space', () => {
  const mmap = installedMmap()!
  const mib = 1 << 20
  const huge: (number | undefined)[] = []
  const map: typeof mmap.map = (fd, options) => {
    const mapping = mmap.map(fd, options)
    const advise = mapping.advise.bind(mapping)
    mapping.advise = (advice, start, length) => {
      if (advice === 'huge-pages') huge.push(start! / mib)
      advise(advice, start, length)
    }
    return mapping
  }
  const segment = nodeStorage({ ...mmap, map }, mmap).createSegment(path, 16 * mib, 11 * mib)
  const slow: number[] = []
  for (let end = 0.5; end <= 10.5; end += 0.5) {
    segment.commit((end - 0.5) * mib, end * mib - 8)
    if (end === 3 || end === 5) segment.sync()
    if (segment.isSlowToSync) slow.push(end)
  }
  segment.close()
  expect({ huge, slow }).toEqual({ huge: [2, 8], slow: [3, 3.5] })
})

describe.each(bodies)('$name', ({ make }) => {
  test('only the owner of new files and directories may read them', () => {
    const storage = make()
    const made = join(directory, 'made')
    storage.makeDirectory(made)
    storage.create(join(made, 'table')).close()
    storage.createSegment(join(made, 'segment'), 100).close()
    storage.lock(join(made, 'LOCK'), 'exclusive').release()
    const mode = (name: string) => statSync(join(made, name)).mode & 0o777
    expect(mode('.')).toBe(0o700)
    expect([mode('table'), mode('segment'), mode('LOCK')]).toEqual([0o600, 0o600, 0o600])
  })

  test('symbolic links are not followed', () => {
    const storage = make()
    writeFileSync(join(directory, 'target'), 'precious')
    symlinkSync(join(directory, 'target'), path)
    const actions = [
      () => storage.append(path, 0),
      () => storage.open(path),
      () => storage.openSegment(path),
      () => storage.createSegment(path, 10),
      () => storage.lock(path, 'exclusive'),
    ]
    for (const action of actions) expect(action).toThrow(/ELOOP|EEXIST/)
    expect(readFileSync(join(directory, 'target'), 'utf8')).toBe('precious')
  })

  test('a new segment has all of its disk space', () => {
    const segment = make().createSegment(path, 1024 * 1024)
    expect(statSync(path).blocks * 512).toBeGreaterThanOrEqual(1024 * 1024)
    segment.close()
  })

  test('a new segment can have a part of its disk space, and get more later', () => {
    const segment = make().createSegment(path, 8 * 1024 * 1024, 64 * 1024)
    const blocksBytes = () => statSync(path).blocks * 512
    if (process.platform !== 'darwin') expect(blocksBytes()).toBeLessThan(1024 * 1024)
    segment.allocate(4 * 1024 * 1024)
    expect(blocksBytes()).toBeGreaterThanOrEqual(4 * 1024 * 1024)
    if (process.platform !== 'darwin') expect(blocksBytes()).toBeLessThan(6 * 1024 * 1024)
    segment.close()
  })

  test('the pages of a complete segment are released in steps, and its bytes can still be read', () => {
    const path = join(directory, 'segment')
    const capacity = 9 * 1024 * 1024
    const storage = make()
    const segment = storage.createSegment(path, capacity, capacity)
    segment.bytes.fill(7)
    segment.commit(0, capacity)
    const residentBytes = () => {
      const maps = readFileSync('/proc/self/smaps', 'latin1')
      return 1024 * Number(/^Rss: +(\d+) kB$/m.exec(maps.slice(maps.indexOf(path)))![1])
    }
    if (process.platform === 'linux' && storage.mapped) expect(residentBytes()).toBeGreaterThan(8 * 1024 * 1024)
    let chunks = 0
    while (segment.releasePages(capacity)) chunks++
    expect(chunks).toBe(storage.mapped ? 2 : 0)
    if (process.platform === 'linux' && storage.mapped) expect(residentBytes()).toBeLessThan(2 * 1024 * 1024)
    expect(segment.bytes.every((byte) => byte === 7)).toBe(true)
    segment.close()
    expect(segment.releasePages(capacity)).toBe(false)
  })

  test.skipIf(!tinyDisk)(
    'a full disk is an error when a segment gets more space; the space that it has can still be written',
    () => {
      const storage = make()
      const full = join(tinyDisk!, 'segment')
      const segment = storage.createSegment(full, 4 * 1024 * 1024, 64 * 1024)
      segment.allocate(512 * 1024)
      expect(() => segment.allocate(4 * 1024 * 1024)).toThrow(
        expect.objectContaining({ code: 'CASKADE_DISK_FULL', message: expect.stringContaining(full) }),
      )
      const { allocated } = segment
      expect(allocated).toBe(512 * 1024)
      segment.bytes.fill(1, 0, allocated)
      segment.commit(0, allocated)
      segment.close()
      storage.remove(full)
    },
  )

  test.skipIf(!tinyDisk)(
    'a full disk is an error when a segment is created; nothing of it is left, and a smaller one can be created',
    () => {
      const storage = make()
      const full = join(tinyDisk!, 'segment')
      for (let round = 0; round < 3; round++) {
        expect(() => storage.createSegment(full, 2 * 1024 * 1024)).toThrow(
          expect.objectContaining({ code: 'CASKADE_DISK_FULL', message: expect.stringContaining(full) }),
        )
        expect(storage.list(tinyDisk!)).toEqual([])
        const segment = storage.createSegment(full, 900 * 1024)
        segment.bytes.fill(1)
        segment.commit(0, segment.capacity)
        segment.close()
        expect(() => storage.createSegment(`${full}2`, 900 * 1024)).toThrow(/ENOSPC.*free some space/)
        storage.remove(full)
      }
    },
  )

  test.skipIf(!tinyDisk)(
    'an append that is too large for the disk is an error, and leaves no part of it in the file',
    () => {
      const storage = make()
      const full = join(tinyDisk!, 'table')
      const file = storage.create(full)
      file.append(Buffer.from('whole'))
      expect(() => file.append(new Uint8Array(3 * 1024 * 1024))).toThrow(
        expect.objectContaining({ code: 'CASKADE_DISK_FULL', cause: expect.objectContaining({ code: 'ENOSPC' }) }),
      )
      expect([file.length, storage.size(full)]).toEqual([5, 5])
      file.append(Buffer.from(', again'))
      file.close()
      expect(readFileSync(full, 'latin1')).toBe('whole, again')
      storage.remove(full)
    },
  )

  test.skipIf(!tinyDisk)('a directory on a full disk can be locked', () => {
    const storage = make()
    const full = join(tinyDisk!, 'segment')
    storage.createSegment(full, storage.space(tinyDisk!).free).close()
    expect(storage.space(tinyDisk!).free).toBe(0)
    const lock = storage.lock(join(tinyDisk!, 'LOCK'), 'exclusive')
    lock.release()
    storage.remove(join(tinyDisk!, 'LOCK'))
    storage.remove(full)
  })

  test('after a failed sync nothing more is written or synced', async () => {
    // /dev/null accepts writes, but fails fdatasync with EINVAL.
    const file = make().append('/dev/null', 0)
    file.append(Buffer.from('x'))
    const [first, second] = await Promise.allSettled([file.syncLater(), file.syncLater()])
    expect(first).toMatchObject({ status: 'rejected', reason: { code: 'CASKADE_IO' } })
    const { reason } = first as PromiseRejectedResult
    expect(second).toMatchObject({ status: 'rejected', reason })
    expect(() => file.append(Buffer.from('y'))).toThrow(reason)
    expect(() => file.sync()).toThrow(reason)
    file.close()
  })

  test('a directory cannot be read as a file', () => {
    const storage = make()
    expect(() => {
      const file = storage.open(directory)
      file.read(new Uint8Array(1), 0, 1, 0)
    }).toThrow(/EISDIR/)
  })
})

test.each(['auto', 'off'])('mmap %s: what was committed survives kill -9', async (mmap) => {
  await expect(run(process.execPath, [child, 'die', path, mmap])).rejects.toMatchObject({ signal: 'SIGKILL' })
  const segment = openNodeStorage({ mmap: mmap as 'auto' | 'off' }).openSegment(path)
  expect(Buffer.from(segment.bytes.subarray(4999, 5010)).toString()).toBe('\0committed\0')
  segment.close()
})

test.skipIf(!tracing).each(['auto', 'off'])(
  'mmap %s: a segment whose sync failed once is never trusted again',
  async (mmap) => {
    const inject = ['-f', '-o', '/dev/null', '-e', 'inject=fdatasync:error=EIO:when=1']
    const { stdout } = await run('strace', [...inject, process.execPath, child, 'sync', path, mmap])
    const failed = 'CASKADE_IO'
    expect(JSON.parse(stdout)).toEqual(['done', failed, failed, failed, failed, 'done'])
  },
)

test.each(['EOPNOTSUPP', 'ENOTSUP', 'ENOSYS', 'ENOTTY', 'EINVAL'])(
  'a volume works that answers optional calls with %s',
  (unsupported) => {
    const mmap = installedMmap()!
    let code = unsupported
    const fail = (): never => {
      throw new mmap.MmapError('call', code, 'refused by the volume')
    }
    for (const name of ['linkSync', 'fsyncSync'] as const) vi.spyOn(fs, name).mockImplementation(fail)
    onTestFinished(() => void vi.restoreAllMocks())
    const storage = nodeStorage(mmap, { ...mmap, fallocate: fail })
    storage.createSegment(path, 4096).close()
    expect(readFileSync(path)).toEqual(Buffer.alloc(4096))
    expect(storage.link(path, `${path}-2`)).toBe(false)
    storage.syncDirectory(directory)
    code = 'EIO'
    expect(() => storage.syncDirectory(directory)).toThrow('EIO')
    expect(() => storage.createSegment(`${path}-2`, 4096)).toThrow('EIO')
  },
)

describe('lock', () => {
  const methods: [string, LockMethod[]][] = [
    ['flock(2)', lockMethods(installedMmap())],
    ['flock command', [lockByFlockCommand]],
    ['perl', [lockByPerl]],
  ]

  async function holder(mmap: 'auto' | 'off') {
    const owner = spawn(process.execPath, [child, 'lock', path, mmap], { stdio: ['ignore', 'pipe', 'inherit'] })
    await once(owner.stdout, 'data')
    return owner
  }

  test.each(methods)(
    '%s sees the lock of another process, running or stopped, and takes it when that dies',
    async (_, method) => {
      const owner = await holder('auto')
      try {
        const held = expect.objectContaining({ code: 'CASKADE_LOCKED', pid: owner.pid })
        expect(() => lockFile(path, 'exclusive', method)).toThrow(held)
        owner.kill('SIGSTOP')
        expect(() => lockFile(path, 'exclusive', method)).toThrow(held)
      } finally {
        owner.kill('SIGKILL')
        await once(owner, 'exit')
      }
      lockFile(path, 'exclusive', method).release()
    },
  )

  test.each(methods)('in one process, a lock taken by %s excludes locks taken in any other way', (_, method) => {
    const lock = lockFile(path, 'exclusive', method)
    for (const [, other] of methods) {
      expect(() => lockFile(path, 'exclusive', other)).toThrow(
        expect.objectContaining({ code: 'CASKADE_LOCKED', pid: process.pid }),
      )
    }
    lock.release()
    for (const [, other] of methods) lockFile(path, 'exclusive', other).release()
  })

  test.each(methods)('%s is refused after the lock file was removed or replaced', async (_, method) => {
    const owner = await holder('auto')
    onTestFinished(() => void owner.kill('SIGKILL'))
    expect(() => lockDirectory(path, 'exclusive', method)).toThrow(`process ${owner.pid}`)
    rmSync(path)
    for (const mode of ['exclusive', 'shared'] as const)
      expect(() => lockDirectory(path, mode, method)).toThrow('in use')
    expect(existsSync(path)).toBe(false)
    writeFileSync(path, '')
    expect(() => lockDirectory(path, 'exclusive', method)).toThrow('in use')
    owner.kill('SIGKILL')
    await once(owner, 'exit')
    lockDirectory(path, 'exclusive', method).release()
  })

  test.each(methods)('with %s, a release that locks only the file and this one exclude each other', (_, method) => {
    for (const [first, second] of [
      [lockFile, lockDirectory],
      [lockDirectory, lockFile],
    ] as const) {
      const lock = first(path, 'exclusive', method)
      expect(() => second(path, 'exclusive', method)).toThrow('already open')
      lock.release()
    }
  })

  test.each(['EBADF', 'ENOLCK', 'EOPNOTSUPP'])('the file is still locked where a directory gives %s', (code) => {
    const onlyFiles: LockMethod = (fd, mode) => {
      if (fstatSync(fd).isDirectory()) throw Object.assign(new Error(code), { code })
      return lockByPerl(fd, mode)
    }
    const lock = lockDirectory(path, 'exclusive', [onlyFiles])
    expect(() => lockDirectory(path, 'exclusive', [onlyFiles])).toThrow('already open')
    lock.release()
  })

  test('a reloaded copy of the module knows the readers of this process', async () => {
    const reloaded: { trackLock: typeof trackLock } = await import(
      new URL('./own-locks.js?again', import.meta.url).href
    )
    expect(reloaded.trackLock).not.toBe(trackLock)
    const lock = openNodeStorage().lock(path, 'shared')
    expect(() => reloaded.trackLock(directory, () => lockDirectory(path, 'exclusive', [lockByPerl]))).toThrow(
      'globalThis',
    )
    lock.release()
  })

  test('a worker of the same process is refused', async () => {
    const lock = openNodeStorage().lock(path, 'exclusive')
    const module = new URL('./node-storage.js', import.meta.url).href
    const worker = new Worker(
      `const { parentPort, workerData } = require('node:worker_threads')
       import(workerData.module).then(({ openNodeStorage }) => openNodeStorage().lock(workerData.path, 'exclusive'))
         .then(() => parentPort.postMessage('locked'), (error) => parentPort.postMessage(error.code))`,
      { eval: true, workerData: { module, path } },
    )
    const [answer] = await once(worker, 'message')
    expect(answer).toBe('CASKADE_LOCKED')
    await worker.terminate()
    lock.release()
  })

  test('the error names no owner if the file does not contain the pid of a living process', () => {
    const lock = lockFile(path, 'exclusive', lockMethods(installedMmap()))
    for (const text of ['', 'not a number', `${2 ** 22 + 1}\n`]) {
      writeFileSync(path, text)
      expect(() => openNodeStorage().lock(path, 'exclusive')).toThrow(
        expect.objectContaining({ pid: undefined, message: expect.stringContaining('another process') }),
      )
    }
    lock.release()
  })

  test('without any way to lock, the error says what to install', () => {
    expect(() => lockFile(path, 'exclusive', [() => undefined])).toThrow(/install the optional npm package koffi/)
  })
})

test('without koffi, files are not mapped, and locks work', async () => {
  const bare = join(directory, 'bare')
  const built = fileURLToPath(new URL('..', import.meta.url))
  const mmap = fileURLToPath(new URL('..', import.meta.resolve('@caskade/mmap')))
  for (const name of ['dist', 'package.json'])
    cpSync(join(mmap, name), join(bare, 'node_modules/@caskade/mmap', name), { recursive: true })
  for (const name of ['io', 'bytes', 'errors', 'tools'])
    cpSync(join(built, name), join(bare, name), { recursive: true })
  writeFileSync(join(bare, 'package.json'), '{"type":"module"}')
  writeFileSync(
    join(bare, 'main.js'),
    `import { openNodeStorage } from './io/node-storage.js'
     const storage = openNodeStorage()
     const segment = storage.createSegment(process.argv[2], 4096)
     storage.lock(process.argv[2] + '.lock', 'exclusive').release()
     console.log(storage.mapped, segment.capacity)`,
  )
  // Clear NODE_PATH, through which a process started by pnpm would find koffi.
  const env = { ...process.env, NODE_PATH: '' }
  const { stdout } = await run(process.execPath, [join(bare, 'main.js'), path], { env })
  expect(stdout.trim()).toBe('false 4096')
})

import { closeSync, existsSync, openSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads'
import { MmapError } from './mmap-error.js'

/**
 * The libc calls that this package uses. They return -1 on failure, and `errno()` then returns the error number.
 * Addresses are plain numbers, which koffi passes faster than pointer objects. On all supported platforms they are
 * below 2^48.
 */
export interface Native {
  mmap(address: number, length: number, protection: number, flags: number, fd: number, offset: number): number
  munmap(address: number, length: number): number
  madvise(address: number, length: number, advice: number): number
  msync(address: number, length: number, flags: number): number
  mincore(address: number, length: number, residency: Uint8Array): number
  flock(fd: number, operation: number): number
  fallocate(fd: number, offset: number, length: number, fileSize: number): number
  /** preadv2(2), or `undefined` if the C library does not have it. */
  readonly preadv2: ((fd: number, vectors: number, count: number, offset: number, flags: number) => number) | undefined
  /** posix_fadvise(2), available only on Linux. On failure, it returns the error number instead of -1. */
  readonly fadvise: ((fd: number, offset: number, length: number, advice: number) => number) | undefined
  errno(): number
  /** Creates an ArrayBuffer over existing memory. Collecting the buffer does not free that memory. */
  view(address: number, length: number): ArrayBuffer
  readonly pageSize: number
  readonly constants: PlatformConstants
}

interface PlatformConstants {
  readonly anonymous: number
  readonly noReserve: number
  readonly syncBlocking: number
  /** `_SC_PAGESIZE` */
  readonly pageSizeName: number
}

/** These flag values are the same on all supported platforms. */
export const protectionReadWrite = 1 | 2
export const protectionRead = 1
export const mapShared = 0x1
export const mapPrivate = 0x2
export const mapFixed = 0x10
export const syncAsync = 0x1

const platforms: Record<string, PlatformConstants> = {
  linux: { anonymous: 0x20, noReserve: 0x4000, syncBlocking: 0x4, pageSizeName: 30 },
  darwin: { anonymous: 0x1000, noReserve: 0x40, syncBlocking: 0x10, pageSizeName: 29 },
}
/** Only 64-bit architectures are supported, where `off_t` and `size_t` have 8 bytes. */
const architectures = ['x64', 'arm64', 'riscv64', 'loong64', 'ppc64']

/** The bound libc calls, or a string with the reason why they are unavailable. `undefined` before the first use. */
let loaded: Native | string | undefined

/** Returns the reason why this package does not work on this platform, or `undefined` if it works. */
export function unavailableReason(): string | undefined {
  const result = loaded ?? loadUnlessExhausted()
  return typeof result === 'string' ? result : undefined
}

export function native(syscall: string): Native {
  const result = loaded ?? loadUnlessExhausted()
  if (typeof result === 'string') throw new MmapError(syscall, 'ENOSYS', result)
  return result
}

/** Loads the library once. A lack of file descriptors passes, so it is not remembered as a failure. */
function loadUnlessExhausted(): Native | string {
  try {
    closeSync(openSync(devNull, 'r'))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EMFILE' || code === 'ENFILE') return 'koffi cannot be loaded now: too many files are open'
  }
  loaded = load()
  return loaded
}

function load(): Native | string {
  const constants = platforms[process.platform]
  if (!constants) return `not available on ${process.platform}: only Linux and macOS are supported`
  if (!architectures.includes(process.arch))
    return `not available on ${process.arch}: only 64-bit processors are supported`
  try {
    return probe(bind(loadKoffi(), constants))
  } catch (error) {
    const [firstLine] = String(Error.isError(error) ? error.message : error).split('\n')
    return `the optional dependency koffi cannot be loaded: ${firstLine}`
  }
}

/** The key of the addon's path in the environment data, which worker threads inherit. */
const addonKey = 'caskade:koffi-addon'
let loadedKoffi: typeof import('koffi') | undefined

/** Returns koffi. Once a thread has loaded it, that thread and its workers no longer need its files. */
export function loadKoffi(): typeof import('koffi') {
  loadedKoffi ??= inheritedKoffi() ?? installedKoffi()
  return loadedKoffi
}

/** The dynamic linker finds a loaded library by its path, even if an installation has since removed that file. */
function inheritedKoffi(): typeof import('koffi') | undefined {
  const path = getEnvironmentData(addonKey) as string | undefined
  if (path === undefined || isMainThread || process.versions.bun || process.versions.deno) return undefined
  const addon = { exports: {} }
  try {
    process.dlopen(addon, path)
    return addon.exports as typeof import('koffi')
  } catch {
    return undefined
  }
}

/**
 * Loads koffi's native addon directly, which takes 3 ms. koffi's JavaScript loader would spend another 8 ms searching
 * for the addon. That loader is the fallback if the addon is elsewhere or fails to load, for example with another libc.
 */
function installedKoffi(): typeof import('koffi') {
  // A program bundled as CommonJS has no `import.meta.url`.
  const require = createRequire(import.meta.url ?? __filename)
  const { platform, arch } = process
  try {
    const koffi = require.resolve
      .paths('koffi')!
      .map((directory) => join(directory, 'koffi'))
      .find(existsSync)!
    const path = require.resolve(
      join(realpathSync.native(koffi), `../@koromix/koffi-${platform}-${arch}/${platform}_${arch}/koffi.node`),
    )
    const addon = require(path)
    setEnvironmentData(addonKey, path)
    return addon
  } catch {
    return require('koffi')
  }
}

function bind(koffi: typeof import('koffi'), constants: PlatformConstants): Native {
  const libc = koffi.load(null)
  const pageSize = libc.func('sysconf', 'long', ['int'])(constants.pageSizeName) as number
  return {
    mmap: libc.func('mmap', 'intptr_t', ['intptr_t', 'size_t', 'int', 'int', 'int', 'int64_t']),
    munmap: libc.func('munmap', 'int', ['intptr_t', 'size_t']),
    madvise: libc.func('madvise', 'int', ['intptr_t', 'size_t', 'int']),
    msync: libc.func('msync', 'int', ['intptr_t', 'size_t', 'int']),
    mincore: libc.func('mincore', 'int', ['intptr_t', 'size_t', 'void *']),
    flock: libc.func('flock', 'int', ['int', 'int']),
    fallocate: process.platform === 'linux' ? bindFallocate(libc) : bindPreallocate(libc),
    preadv2: bindPreadv2(libc),
    fadvise:
      process.platform === 'linux'
        ? libc.func('posix_fadvise', 'int', ['int', 'int64_t', 'int64_t', 'int'])
        : undefined,
    errno: koffi.errno,
    view: koffi.view,
    pageSize,
    constants,
  }
}

/** Binds preadv2, which exists only on Linux, since glibc 2.26 and musl 1.2.5. */
function bindPreadv2(libc: import('koffi').LibraryHandle): Native['preadv2'] {
  try {
    return libc.func('preadv2', 'long', ['int', 'intptr_t', 'int', 'int64_t', 'int'])
  } catch {
    return undefined
  }
}

function bindFallocate(libc: import('koffi').LibraryHandle): Native['fallocate'] {
  const fallocate = libc.func('fallocate', 'int', ['int', 'int', 'int64_t', 'int64_t'])
  return (fd, offset, length) => fallocate(fd, 0, offset, length)
}

/**
 * Emulates fallocate on macOS, whose F_PREALLOCATE allocates only at the end of the file and does not change its size.
 */
function bindPreallocate(libc: import('koffi').LibraryHandle): Native['fallocate'] {
  const fcntl = libc.func('int fcntl(int fd, int command, ...)')
  const ftruncate = libc.func('ftruncate', 'int', ['int', 'int64_t'])
  const preallocate = 42
  return (fd, offset, length, fileSize) => {
    const growth = offset + length - fileSize
    if (growth <= 0) return 0
    // struct fstore: F_ALLOCATEALL, F_PEOFPOSMODE, offset, length, bytes allocated (out)
    const request = Buffer.alloc(32)
    request.writeUInt32LE(4, 0)
    request.writeInt32LE(3, 4)
    request.writeBigInt64LE(BigInt(growth), 16)
    return fcntl(fd, preallocate, 'void *', request) === -1 ? -1 : ftruncate(fd, offset + length)
  }
}

/** Maps one page as a test, because some runtimes, such as Electron, forbid an ArrayBuffer over mapped memory. */
function probe(calls: Native): Native | string {
  const { pageSize, constants } = calls
  const address = calls.mmap(0, pageSize, protectionReadWrite, mapPrivate | constants.anonymous, -1, 0)
  if (address === -1) return 'this process is not allowed to map memory'
  try {
    calls.view(address, pageSize)
  } finally {
    calls.munmap(address, pageSize)
  }
  return calls
}

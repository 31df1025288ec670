import { existsSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { MmapError } from './mmap-error.js'

/**
 * The libc calls of this package. They return -1 on failure; then `errno()` says why. Addresses are numbers, which
 * koffi passes faster than pointer objects: on all supported platforms they are less than 2^48.
 */
export interface Native {
  mmap(address: number, length: number, protection: number, flags: number, fd: number, offset: number): number
  munmap(address: number, length: number): number
  madvise(address: number, length: number, advice: number): number
  msync(address: number, length: number, flags: number): number
  mincore(address: number, length: number, residency: Uint8Array): number
  flock(fd: number, operation: number): number
  fallocate(fd: number, offset: number, length: number, fileSize: number): number
  /** Absent: the system has no such call. */
  readonly preadv2: ((fd: number, vectors: number, count: number, offset: number, flags: number) => number) | undefined
  /** Only on Linux. It returns the error number instead of -1. */
  readonly fadvise: ((fd: number, offset: number, length: number, advice: number) => number) | undefined
  errno(): number
  /** An ArrayBuffer over this memory. It does not free the memory. */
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

/** The same on all supported platforms. */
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
/** Only 64-bit ones, where `off_t` and `size_t` have 8 bytes. */
const architectures = ['x64', 'arm64', 'riscv64', 'loong64', 'ppc64']

/** A string says why they cannot be called here. */
let loaded: Native | string | undefined

/** Why this package does not work here, or `undefined` if it works. */
export function unavailableReason(): string | undefined {
  loaded ??= load()
  return typeof loaded === 'string' ? loaded : undefined
}

export function native(syscall: string): Native {
  loaded ??= load()
  if (typeof loaded === 'string') throw new MmapError(syscall, 'ENOSYS', loaded)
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
    const [firstLine] = String(error instanceof Error ? error.message : error).split('\n')
    return `the optional dependency koffi cannot be loaded: ${firstLine}`
  }
}

/**
 * Loads the compiled file of koffi, which takes 3 ms. Its JavaScript would take 8 ms more, to search for that file. It
 * does so if the file is elsewhere or does not load, for example with another libc.
 */
export function loadKoffi(): typeof import('koffi') {
  // A program bundled as CommonJS has no `import.meta.url`.
  const require = createRequire(import.meta.url ?? __filename)
  const { platform, arch } = process
  try {
    const koffi = require.resolve
      .paths('koffi')!
      .map((directory) => join(directory, 'koffi'))
      .find(existsSync)!
    return require(
      join(realpathSync.native(koffi), `../@koromix/koffi-${platform}-${arch}/${platform}_${arch}/koffi.node`),
    )
  } catch {
    return require('koffi')
  }
}

/** Bun 1.3 crashes when it collects the handle of a library. */
const keptLibraries: unknown[] = []

function bind(koffi: typeof import('koffi'), constants: PlatformConstants): Native {
  const libc = koffi.load(null)
  keptLibraries.push(libc)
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

/** Linux has it, with glibc from 2.26 on and musl from 1.2.5 on. */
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

/** macOS can only allocate space at the end of the file, and does not change the file's size. */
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

/** Tries it with one page: some runtimes, such as Electron, allow no ArrayBuffer over mapped memory. */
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

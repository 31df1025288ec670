import fs from 'node:fs'
import { checkRange } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { loadKoffi, mapShared, native, protectionReadWrite } from './native.js'

/**
 * A mapped POSIX shared memory object, as `openSharedMemory` returns it. The object is not stored on disk. It outlives
 * the process, and lasts until it is removed or the machine restarts.
 */
export interface SharedMemory {
  /** Returns a copy of all mapped bytes. */
  read(): Uint8Array
  /** Copies `bytes` into the memory, at the byte offset `at`. */
  write(bytes: Uint8Array, at: number): void
  /**
   * Writes a little-endian double at the byte offset `at`. At a multiple of 8, this is a single store, so a killed
   * process leaves either the old or the new value.
   */
  setFloat64(at: number, value: number): void
  /** Unmaps the object without removing it. The other methods then throw `EBADF`. Closing again does nothing. */
  close(): void
}

interface SharedMemoryCalls {
  open(name: string, flags: number, modeType: 'int', mode: number): number
  unlink(name: string): number
  truncate(fd: number, length: number): number
  close(fd: number): number
}

let bindings: SharedMemoryCalls | undefined

/** Binds the calls on first use rather than with the others, because glibc's libc has them only since 2.34. */
function bind(): SharedMemoryCalls {
  try {
    const libc = loadKoffi().load(null)
    return {
      // shm_open is variadic on macOS, where arm64 passes variadic arguments on the stack.
      open: libc.func('int shm_open(const char *name, int flags, ...)'),
      unlink: libc.func('int shm_unlink(const char *name)'),
      truncate: libc.func('int ftruncate(int fd, int64_t length)'),
      close: libc.func('int close(int fd)'),
    }
  } catch {
    throw new MmapError('shm_open', 'ENOSYS', 'the C library does not provide shm_open')
  }
}

/**
 * Opens a POSIX shared memory object (shm_open), and maps its first `length` bytes. The name starts with a slash, and
 * has at most 31 characters on macOS.
 *
 * With `create: true`, a new object is created, filled with zeros and accessible only to this user. By default, the
 * object must already exist.
 * @throws `EEXIST` if `create` is set and the object exists.
 * @throws `ENOENT` if `create` is not set and the object does not exist.
 * @throws `EINVAL` if `length` is 0 or exceeds the size of an existing object.
 * @throws `ENOSYS` if this package is unavailable, or glibc is older than 2.34.
 * @example
 * ```ts
 * import { openSharedMemory, removeSharedMemory } from '@caskade/mmap'
 *
 * const memory = openSharedMemory('/my-counter', 8, { create: true })
 * memory.setFloat64(0, 42)
 * memory.close()
 * removeSharedMemory('/my-counter')
 * ```
 */
export function openSharedMemory(name: string, length: number, options: { create?: boolean } = {}): SharedMemory {
  const calls = native('shm_open')
  bindings ??= bind()
  const checked = (syscall: string, result: number): number => {
    if (result === -1) throw new MmapError(syscall, errnoName(calls.errno()), `cannot open shared memory ${name}`)
    return result
  }
  const { O_RDWR, O_CREAT, O_EXCL } = fs.constants
  const fd = checked('shm_open', bindings.open(name, options.create ? O_RDWR | O_CREAT | O_EXCL : O_RDWR, 'int', 0o600))
  try {
    if (options.create) checked('ftruncate', bindings.truncate(fd, length))
    else checkRange('mmap', 0, length, fs.fstatSync(fd).size, 'shared memory')
    const address = checked('mmap', calls.mmap(0, length, protectionReadWrite, mapShared, fd, 0))
    return wrapMemory(calls.view(address, length), () => calls.munmap(address, length))
  } catch (error) {
    if (options.create) bindings.unlink(name)
    throw error
  } finally {
    bindings.close(fd)
  }
}

/** Wraps mapped memory without exposing any array over it, so that nothing has to be detached before unmapping. */
function wrapMemory(memory: ArrayBuffer, unmap: () => void): SharedMemory {
  let view: DataView | undefined = new DataView(memory)
  const openView = (): DataView => {
    if (view === undefined) throw new MmapError('mmap', 'EBADF', 'the shared memory is closed')
    return view
  }
  return {
    read: () => new Uint8Array(openView().buffer).slice(),
    write: (bytes, at) => new Uint8Array(openView().buffer).set(bytes, at),
    setFloat64: (at, value) => openView().setFloat64(at, value, true),
    close() {
      if (view !== undefined) unmap()
      view = undefined
    },
  }
}

/**
 * Removes a POSIX shared memory object (shm_unlink). Processes that have it open can continue to use it.
 * @throws `ENOENT` if the object does not exist.
 * @throws `ENOSYS` if this package is unavailable, or glibc is older than 2.34.
 */
export function removeSharedMemory(name: string): void {
  const calls = native('shm_unlink')
  bindings ??= bind()
  if (bindings.unlink(name) === -1)
    throw new MmapError('shm_unlink', errnoName(calls.errno()), `cannot remove shared memory ${name}`)
}

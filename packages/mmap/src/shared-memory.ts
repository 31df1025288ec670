import fs from 'node:fs'
import { checkRange } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { loadKoffi, mapShared, native, protectionReadWrite } from './native.js'

/** A POSIX shared memory object. It lies on no disk, and lasts until it is removed or the machine stops. */
export interface SharedMemory {
  /** A copy of all bytes. */
  read(): Uint8Array
  write(bytes: Uint8Array, at: number): void
  /** Little-endian. At a multiple of 8 it is one store, so a killed process leaves the old or the new value. */
  setFloat64(at: number, value: number): void
  /** Unmaps the object, which stays. */
  close(): void
}

interface SharedMemoryCalls {
  /** Bun 1.3 crashes when it collects the handle of a library. */
  readonly libc: unknown
  open(name: string, flags: number, modeType: 'int', mode: number): number
  unlink(name: string): number
  truncate(fd: number, length: number): number
  close(fd: number): number
}

let bindings: SharedMemoryCalls | undefined

/** Bound on first use, because glibc has these calls only from 2.34 on. */
function bind(): SharedMemoryCalls {
  try {
    const libc = loadKoffi().load(null)
    return {
      libc,
      // Variadic on macOS, where arm64 passes such arguments on the stack.
      open: libc.func('int shm_open(const char *name, int flags, ...)'),
      unlink: libc.func('int shm_unlink(const char *name)'),
      truncate: libc.func('int ftruncate(int fd, int64_t length)'),
      close: libc.func('int close(int fd)'),
    }
  } catch {
    throw new MmapError('shm_open', 'ENOSYS', 'the C library has no shared memory objects')
  }
}

/**
 * Maps the first `length` bytes of an object. With `create` it must not exist, starts as zeros, and is open only to this user.
 * The name begins with a slash, and has at most 31 characters on macOS.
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

/** No array over the memory leaves this function, so none has to be detached before it is unmapped. */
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

/** Processes that have the object open can go on using it. */
export function removeSharedMemory(name: string): void {
  const calls = native('shm_unlink')
  bindings ??= bind()
  if (bindings.unlink(name) === -1)
    throw new MmapError('shm_unlink', errnoName(calls.errno()), `cannot remove shared memory ${name}`)
}

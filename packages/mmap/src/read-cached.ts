import { checkDescriptor, checkRange } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { mapPrivate, type Native, native, protectionReadWrite } from './native.js'

/** `RWF_NOWAIT` */
const noWait = 8
/** Maximum number of bytes that one preadv2 call reads. */
const chunkBytes = 64 << 10
/** Size of a `struct iovec`, which holds an address and a length. */
const vectorBytes = 16

/** A read buffer at a known address: one `struct iovec`, followed by the bytes that it points to. */
interface Scratch {
  readonly address: number
  readonly vector: BigUint64Array
  readonly bytes: Uint8Array
}

let scratch: Scratch | undefined

function newScratch(calls: Native): Scratch {
  const length = vectorBytes + chunkBytes
  const address = calls.mmap(0, length, protectionReadWrite, mapPrivate | calls.constants.anonymous, -1, 0)
  if (address === -1) throw new MmapError('mmap', errnoName(calls.errno()), `cannot map ${length} bytes`)
  const memory = calls.view(address, length)
  const vector = new BigUint64Array(memory, 0, 2)
  vector[0] = BigInt(address + vectorBytes)
  return { address, vector, bytes: new Uint8Array(memory, vectorBytes) }
}

/**
 * Reads from the byte offset `position` of a file into `target`, but only as far as the data is in the page cache
 * (preadv2 with `RWF_NOWAIT`). Returns the number of bytes read.
 *
 * It never waits for the disk: the kernel starts reading the missing data in the background. A short read can also mean
 * the end of the file.
 * @throws `ENOSYS` or `EOPNOTSUPP` if the system or the file system does not support non-blocking reads.
 * @throws `EBADF` if the descriptor is not open for reading.
 * @throws `EINVAL` if `target` or `position` is invalid.
 */
export function readCached(fd: number, target: Uint8Array, position: number): number {
  const calls = native('preadv2')
  if (calls.preadv2 === undefined)
    throw new MmapError('preadv2', 'ENOSYS', 'this system does not support non-blocking reads of cached pages')
  checkDescriptor('preadv2', fd)
  if (!(target instanceof Uint8Array)) throw new MmapError('preadv2', 'EINVAL', 'the target must be a Uint8Array')
  checkRange('preadv2', position, target.length, Number.MAX_SAFE_INTEGER, 'largest file')
  scratch ??= newScratch(calls)
  let done = 0
  while (done < target.length) {
    const requested = Math.min(target.length - done, chunkBytes)
    scratch.vector[1] = BigInt(requested)
    const count = calls.preadv2(fd, scratch.address, 1, position + done, noWait)
    if (count === -1) {
      const code = errnoName(calls.errno())
      if (code === 'EWOULDBLOCK' || code === 'EINTR') break
      throw new MmapError(
        'preadv2',
        code,
        `cannot read ${requested} bytes at offset ${position + done} of descriptor ${fd}`,
      )
    }
    target.set(scratch.bytes.subarray(0, count), done)
    done += count
    if (count < requested) break
  }
  return done
}

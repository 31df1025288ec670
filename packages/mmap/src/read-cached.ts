import { checkDescriptor, checkRange } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { mapPrivate, type Native, native, protectionReadWrite } from './native.js'

/** `RWF_NOWAIT` */
const noWait = 8
/** One call reads at most so many bytes. */
const chunkBytes = 64 << 10
/** Of a `struct iovec`: an address and a length. */
const vectorBytes = 16

/** Memory whose address is known: one `struct iovec`, then the bytes that it points at. */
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
 * Reads from `position` of a file into `target`, as far as the bytes are in the page cache, and returns how many that were.
 * It never waits for the disk: the kernel begins to read the missing bytes. Fewer bytes than `target.length` may also
 * mean the end of the file. Throws `ENOSYS` or `EOPNOTSUPP` if the system or the file system cannot do this.
 */
export function readCached(fd: number, target: Uint8Array, position: number): number {
  const calls = native('preadv2')
  if (calls.preadv2 === undefined) throw new MmapError('preadv2', 'ENOSYS', 'this system cannot read without waiting')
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

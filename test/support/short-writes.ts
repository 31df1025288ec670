import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import { SeededRandom } from '@caskade/engine/testing'
import { testSeed } from './test-seed.js'

/*
 * Nodes write responses and frames from shared buffers straight to a socket's descriptor (`sendNow`), and must copy what
 * the kernel does not accept. On loopback it accepts nearly everything, so in tests some of these writes are cut short.
 * When the sender then queues the rest, its buffer is overwritten, and the socket stays busy until the next event loop
 * turn. Code that queues a view of the buffer, or lets later bytes overtake, fails at once.
 */
interface ShortWrites {
  /** The fraction of writes that are cut short. A test may change it, and the next test file starts with the default. */
  share: number
  random: SeededRandom
}

/** A sender may hand a longer buffer over to the socket, instead of copying from it. */
const bytesMax = 64 * 1024

function install(): ShortWrites {
  const settings: ShortWrites = { share: 0, random: new SeededRandom(0) }
  const { writeSync, fstatSync } = fs
  const { setImmediate } = globalThis
  const { _write: write } = Socket.prototype
  // After a plain `fstatSync` of a socket, Node's `realpathSync` stops resolving links, and modules are loaded twice.
  const isSocket = (fd: number): boolean => fstatSync(fd, { bigint: true }).isSocket()
  let cut: { fd: number; bytes: Uint8Array } | undefined
  const shortWrite = (...args: [fd: number, bytes: Uint8Array, start: number, length: number]): number => {
    const [fd, bytes, start, length] = args
    cut = undefined
    const isCandidate = args.length === 4 && fd > 2 && bytes instanceof Uint8Array && length > 0 && length <= bytesMax
    if (!isCandidate || !settings.random.chance(settings.share) || !isSocket(fd)) return writeSync(...args)
    cut = { fd, bytes: bytes.subarray(start, start + length) }
    void Promise.resolve().then(() => (cut = undefined))
    return writeSync(fd, bytes, start, settings.random.below(length))
  }
  Object.assign(fs, { writeSync: shortWrite })
  syncBuiltinESMExports()
  Socket.prototype._write = function (this: Socket & { _handle?: { fd: number } }, ...args) {
    if (cut === undefined || cut.fd !== this._handle?.fd) return write.apply(this, args)
    cut.bytes.fill(0xdb)
    cut = undefined
    setImmediate(() => write.apply(this, args))
  }
  return settings
}

// Test files that share a process run this again.
const shared = globalThis as { caskadeShortWrites?: ShortWrites }
shared.caskadeShortWrites ??= install()
Object.assign(shared.caskadeShortWrites, { share: 1 / 8, random: new SeededRandom(testSeed) })

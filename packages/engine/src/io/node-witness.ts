import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { viewOf } from '../bytes/bytes.js'
import type { MmapModule } from './load-mmap.js'
import type { SegmentFile, Witness, Witnesses } from './storage.js'

/*
 * A witness is a number kept in shared memory so that the next process can detect lost writes. A record log stores its
 * end position in one, and the change history stores timestamps.
 *
 * Layout: value f64 | 16-byte secret. The id consists of the witness's name and the secret, in hex. Any user can create
 * names in shared memory, so a witness with the wrong secret counts as absent.
 *
 * A witness must never be stored on disk: after a power loss, a stale value would confirm a log that has lost its tail.
 */
const secretAt = 8
const witnessBytes = 24
const idPattern = /^([0-9a-f]{32})-([0-9a-f]{32})$/

/** Access to a platform's shared memory. Any call may throw. */
interface WitnessMemory {
  create(name: string, secret: Uint8Array): Omit<Witness, 'id'>
  read(name: string): Buffer | undefined
  remove(name: string): void
}

/**
 * Stores witnesses (numbers that survive a process crash but not a reboot) as files in /dev/shm, as on Linux. A system
 * without that directory has none.
 */
export function fileWitnesses(createFile: (path: string, bytes: number) => SegmentFile): Witnesses {
  const pathOf = (name: string): string => `/dev/shm/caskade-${name}`
  return witnessesIn({
    create(name, secret) {
      const file = createFile(pathOf(name), witnessBytes)
      const view = viewOf(file.bytes)
      file.bytes.set(secret, secretAt)
      return {
        set(value) {
          view.setFloat64(0, value, true)
          file.commit(0, witnessBytes)
        },
        close: () => file.close(),
      }
    },
    read: (name) => (fs.lstatSync(pathOf(name)).size === witnessBytes ? fs.readFileSync(pathOf(name)) : undefined),
    remove: (name) => fs.unlinkSync(pathOf(name)),
  })
}

/**
 * Stores witnesses (numbers that survive a process crash but not a reboot) in POSIX shared memory. This is for macOS,
 * which has no /dev/shm and limits names to 31 characters.
 */
export function posixWitnesses(mmap: MmapModule): Witnesses {
  const objectOf = (name: string): string => `/caskade-${name.slice(0, 20)}`
  return witnessesIn({
    create(name, secret) {
      const memory = mmap.openSharedMemory(objectOf(name), witnessBytes, { create: true })
      memory.write(secret, secretAt)
      return { set: (value) => memory.setFloat64(0, value), close: () => memory.close() }
    },
    read(name) {
      const memory = mmap.openSharedMemory(objectOf(name), witnessBytes)
      const bytes = Buffer.from(memory.read())
      memory.close()
      return bytes
    },
    remove: (name) => mmap.removeSharedMemory(objectOf(name)),
  })
}

function witnessesIn(memory: WitnessMemory): Witnesses {
  return {
    create() {
      const [name, secret] = [randomBytes(16).toString('hex'), randomBytes(16)]
      return ignoringErrors(() => ({ id: `${name}-${secret.toString('hex')}`, ...memory.create(name, secret) }))
    },
    read(id) {
      const [, name, secret] = idPattern.exec(id) ?? []
      const bytes = name === undefined ? undefined : ignoringErrors(() => memory.read(name))
      return bytes !== undefined && bytes.toString('hex', secretAt) === secret ? bytes.readDoubleLE(0) : undefined
    },
    remove(id) {
      const [, name] = idPattern.exec(id) ?? []
      // Ignore errors: shared memory that another user created cannot be removed, and remains until the next reboot.
      if (name !== undefined) ignoringErrors(() => memory.remove(name))
    },
  }
}

function ignoringErrors<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}

import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { viewOf } from '../bytes/bytes.js'
import type { MmapModule } from './load-mmap.js'
import type { SegmentFile, Witness, Witnesses } from './storage.js'

/*
 * A witness lies in shared memory: the value as f64 | 16 secret bytes. Its id is its name and the secret, in hex.
 * Everybody can create names there, so a witness without the secret counts as absent.
 * It must never lie on a disk: after a power cut, an old value would confirm a log that has lost its end.
 */
const secretAt = 8
const witnessBytes = 24
const idPattern = /^([0-9a-f]{32})-([0-9a-f]{32})$/

/** The shared memory of a system. Each call may throw. */
interface WitnessMemory {
  create(name: string, secret: Uint8Array): Omit<Witness, 'id'>
  read(name: string): Buffer | undefined
  remove(name: string): void
}

/** For Linux. A system without /dev/shm gets no witnesses. */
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

/** For macOS, whose shared memory has no directory, and names of at most 31 characters. */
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
      // The witness of another user stays until the machine stops.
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

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** An expected conversion failure. Its message is meant for the user, and is printed without a stack trace. */
export class ConvertError extends Error {
  override readonly name = 'ConvertError'
}

/** The parts of classic-level that the converter uses. They are the same in versions 1 to 3. */
export interface ClassicLevelLike {
  open(options: { createIfMissing: boolean }): Promise<void>
  close(): Promise<void>
  iterator(options: object): ClassicIterator
}

interface ClassicIterator {
  nextv(size: number): Promise<[Uint8Array, Uint8Array][]>
  close(): Promise<void>
}

type ClassicLevelClass = new (location: string, options: object) => ClassicLevelLike

/**
 * Loads `ClassicLevel` from the project in `directory`, or else from that project's dependency `level`, or else from
 * this package's own installation.
 */
export async function resolveClassicLevel(directory: string): Promise<ClassicLevelClass> {
  const project = createRequire(join(directory, 'package.json'))
  const resolvers = [
    () => project.resolve('classic-level'),
    () => createRequire(project.resolve('level')).resolve('classic-level'),
    () => createRequire(import.meta.url).resolve('classic-level'),
  ]
  for (const resolver of resolvers) {
    let path: string
    try {
      path = resolver()
    } catch {
      continue
    }
    const module = await import(pathToFileURL(path).href)
    return module.ClassicLevel ?? module.default.ClassicLevel
  }
  throw new ConvertError(
    `classic-level is needed to read a LevelDB directory, and is not installed in ${directory}: ` +
      'run npm install classic-level, or run this command in the directory of your project',
  )
}

export interface LevelRecord {
  key: Uint8Array
  value: Uint8Array
}

const recordsPerRead = 1000
const bytesPerRead = 1 << 20

/** Reads all records of a database in key order, in batches, from a consistent snapshot. */
export async function* classicRecords(db: ClassicLevelLike): AsyncGenerator<LevelRecord[], undefined> {
  const iterator = db.iterator({
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    fillCache: false,
    highWaterMarkBytes: bytesPerRead,
  })
  try {
    for (;;) {
      const entries = await iterator.nextv(recordsPerRead)
      if (entries.length === 0) return undefined
      yield entries.map(([key, value]) => ({ key, value }))
    }
  } finally {
    await iterator.close()
  }
}

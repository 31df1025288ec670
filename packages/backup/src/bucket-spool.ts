import { Buffer } from 'node:buffer'
import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { compareBytes, type EncryptionOptions } from '@caskade/engine'
import { syncDirectory } from './atomic-file.js'
import { RecordCursor } from './backup-record-format.js'
import { type BucketBlocks, bucketFileOf, decryptedBlocks, writeBucketBlocks, writeBucketFile } from './bucket-file.js'
import type { BucketSettings } from './repository.js'

/** Target size of a block. A node holds one block in memory while it loads the file. */
const blockBytes = 1 << 20

/** Cuts lists of records into blocks, without separating the siblings of a key. */
async function* blocksOf(lists: readonly Uint8Array[]): BucketBlocks {
  for (const list of lists) {
    let start = 0
    let lastKey: Uint8Array = new Uint8Array()
    for (const cursor = new RecordCursor(list); cursor.next(); lastKey = cursor.key)
      if (cursor.start - start >= blockBytes && compareBytes(cursor.key, lastKey) !== 0) {
        yield list.subarray(start, cursor.start)
        start = cursor.start
      }
    if (start < list.length) yield list.subarray(start)
  }
}

/**
 * Collects the multi-master records of a restore to a directory in numbered files, which survive an interruption. A
 * resumed restore may add records again: a node loads them in order, and each replaces its key.
 */
export class BucketSpool {
  readonly #directory: string
  readonly #encryption: EncryptionOptions | undefined
  #count: number

  private constructor(directory: string, encryption: EncryptionOptions | undefined, count: number) {
    this.#directory = directory
    this.#encryption = encryption
    this.#count = count
  }

  static async open(directory: string, encryption: EncryptionOptions | undefined): Promise<BucketSpool> {
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await syncDirectory(dirname(directory))
    await rm(join(directory, 'next'), { force: true })
    return new BucketSpool(directory, encryption, (await readdir(directory)).length)
  }

  /** Resolves once the lists of records are durable. */
  async add(lists: readonly Uint8Array[]): Promise<void> {
    if (lists.every(({ length }) => length === 0)) return
    const next = join(this.#directory, 'next')
    await writeBucketBlocks(next, blocksOf(lists), this.#encryption)
    await rename(next, join(this.#directory, String(this.#count++)))
    await syncDirectory(this.#directory)
  }

  /** Writes the settings and all records to the `BUCKETS` file of `directory`, replacing that of an earlier attempt. */
  async writeTo(directory: string, buckets: readonly BucketSettings[]): Promise<void> {
    await rm(bucketFileOf(directory), { force: true })
    await writeBucketFile(directory, this.#blocks(buckets), this.#encryption)
    await syncDirectory(directory)
  }

  async *#blocks(buckets: readonly BucketSettings[]): BucketBlocks {
    yield Buffer.from(JSON.stringify(buckets))
    for (let number = 0; number < this.#count; number++)
      yield* decryptedBlocks(join(this.#directory, String(number)), this.#encryption)
  }
}

import { existsSync } from 'node:fs'
import { open, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  CorruptionError,
  decryptBlocks,
  type EncryptionOptions,
  encryptBlocks,
  type FileKey,
  keyIdOfBlocks,
  type VerifyReport,
} from '@caskade/engine'
import { syncDirectory } from './atomic-file.js'

/*
 * The `BUCKETS` file, which a local backup or a restored directory contains in addition to its store:
 * docs/internals/backup-formats.md#the-file-buckets
 *
 *   blocks of: CRC-32 of the rest u32 | length u32 | content. The last block is empty.
 *
 * With encryption, the block contents are the output of `encryptBlocks`.
 */

/**
 * The contents of a `BUCKETS` file: one JSON block with the bucket settings, then blocks of multi-master records. No
 * block is empty.
 */
export type BucketBlocks = AsyncIterable<Uint8Array>

const headerBytes = 8
const fileName = 'BUCKETS'

type OptionalEncryption = EncryptionOptions | undefined

export const bucketFileOf = (directory: string): string => join(directory, fileName)

/** Computes a block's checksum, which covers its length field and content. `block` must include the header. */
const checksumOf = (block: Buffer) => crc32(block.subarray(4))

export const writeBucketFile = (
  directory: string,
  blocks: BucketBlocks,
  encryption?: OptionalEncryption,
): Promise<void> => writeBucketBlocks(bucketFileOf(directory), blocks, encryption)

/** Writes and fsyncs a new file in the format of `BUCKETS`. */
export const writeBucketBlocks = (path: string, blocks: BucketBlocks, encryption: OptionalEncryption): Promise<void> =>
  writeBlocks(path, encryptBlocks(blocks, fileName, encryption))

async function writeBlocks(path: string, blocks: BucketBlocks): Promise<void> {
  await using file = await open(path, 'wx', 0o600)
  const append = (content: Uint8Array) => {
    const block = Buffer.concat([Buffer.alloc(headerBytes), content])
    block.writeUInt32LE(content.length, 4)
    block.writeUInt32LE(checksumOf(block))
    return file.writeFile(block)
  }
  for await (const block of blocks) await append(block)
  await append(new Uint8Array())
  await file.sync()
}

/**
 * Returns the blocks of the directory's `BUCKETS` file, or `undefined` if there is no such file. Iterating throws a
 * `CorruptionError` at a truncated or corrupt block.
 */
export const bucketBlocksIn = (directory: string, encryption?: OptionalEncryption): BucketBlocks | undefined =>
  existsSync(bucketFileOf(directory)) ? decryptedBlocks(bucketFileOf(directory), encryption) : undefined

export const decryptedBlocks = (path: string, encryption: OptionalEncryption): BucketBlocks =>
  decryptBlocks(readBlocks(path), fileName, encryption, path)

async function* readBlocks(path: string): BucketBlocks {
  await using file = await open(path)
  const { size } = await file.stat()
  const read = async (offset: number, length: number) => {
    if (offset + length > size) throw new CorruptionError(path, offset, 'the file is truncated')
    return (await file.read(Buffer.alloc(length), 0, length, offset)).buffer
  }
  for (let offset = 0; ;) {
    const block = await read(offset, headerBytes + (await read(offset, headerBytes)).readUInt32LE(4))
    if (block.readUInt32LE() !== checksumOf(block))
      throw new CorruptionError(path, offset, 'a block does not match its checksum')
    if (block.length === headerBytes) return
    yield block.subarray(headerBytes)
    offset += block.length
  }
}

/** Verifies the directory's `BUCKETS` file, if there is one, and returns the first corruption found. */
export async function bucketFileErrors(
  directory: string,
  encryption?: OptionalEncryption,
): Promise<VerifyReport['errors']> {
  try {
    for await (const _ of bucketBlocksIn(directory, encryption) ?? []);
    return []
  } catch (error) {
    if (error instanceof CorruptionError) return [{ file: error.file, offset: error.offset, message: error.message }]
    throw error
  }
}

/** Returns the encryption key ids of the directory's `BUCKETS` and `BUCKETS.unused` files, where these exist. */
export async function bucketFileKeys(directory: string): Promise<FileKey[]> {
  const files: FileKey[] = []
  for (const path of [bucketFileOf(directory), `${bucketFileOf(directory)}.unused`].filter((each) => existsSync(each)))
    for await (const first of readBlocks(path)) {
      files.push({ path, bytes: (await stat(path)).size, keyId: keyIdOfBlocks(first) })
      break
    }
  return files
}

/**
 * Re-encrypts a bucket file with the first key of `encryption`. The replacement is atomic, so a crash leaves either the
 * old or the new file.
 */
export async function rewriteBucketFile(file: FileKey, encryption: EncryptionOptions): Promise<FileKey> {
  const temporary = `${file.path}.tmp`
  const blocks = decryptedBlocks(file.path, file.keyId === undefined ? undefined : encryption)
  await rm(temporary, { force: true })
  await writeBucketBlocks(temporary, blocks, encryption)
  await rename(temporary, file.path)
  await syncDirectory(dirname(file.path))
  return file
}

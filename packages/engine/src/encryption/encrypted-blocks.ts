import { CorruptionError, WrongKeyError } from '../errors/errors.js'
import { type EncryptionOptions, keyRingOf } from '../interface/key-ring.js'
import { newAesGcm } from '../io/aes-gcm.js'
import { checkKeyIsGiven, headerBytes, keyIdsIn, newHeader, openHeader, partOverhead } from './encrypted-file-format.js'

/*
 * Encryption for auxiliary files, such as `BUCKETS`, that consist of non-empty blocks. The encrypted file is also a
 * list of blocks: the header, one AES-GCM message ("part") per block with the block number in its nonce, and a final
 * empty message, which makes truncation detectable.
 */

type Blocks = AsyncIterable<Uint8Array>

/**
 * Encrypts a stream of blocks, or passes it through if `encryption` is `undefined`. `name` identifies the kind of file,
 * and is an input to the key derivation.
 */
export async function* encryptBlocks(blocks: Blocks, name: string, encryption: EncryptionOptions | undefined): Blocks {
  if (encryption === undefined) return yield* blocks
  const [header, cipher] = newHeader({ keys: keyRingOf(encryption), newCipher: newAesGcm }, name)
  let number = 0
  const seal = (block: Uint8Array): Uint8Array => {
    const part = new Uint8Array(block.length + partOverhead)
    cipher.seal(number++, block, 0, block.length, part, 0)
    return part
  }
  try {
    yield header
    for await (const block of blocks) yield seal(block)
    yield seal(new Uint8Array(0))
  } finally {
    cipher.close()
  }
}

/** Returns the key id from a file's first block, or `undefined` if the file is not encrypted. */
export const keyIdOfBlocks = (first: Uint8Array): string | undefined =>
  first.length === headerBytes ? keyIdsIn(first)[0] : undefined

/**
 * Decrypts the output of `encryptBlocks`. Throws `WrongKeyError` if the keys do not match the file, and
 * `CorruptionError` if it is corrupt or truncated. `path` is used only in errors.
 */
export async function* decryptBlocks(
  blocks: Blocks,
  name: string,
  encryption: EncryptionOptions | undefined,
  path: string,
): Blocks {
  const keys = keyRingOf(encryption)
  let header: ReturnType<typeof openHeader>
  let number = -1
  try {
    for await (const block of blocks) {
      if (number === -1) {
        number++
        const isPlain = keyIdOfBlocks(block) === undefined
        if (isPlain && keys !== undefined) throw WrongKeyError.plain(path)
        if (!isPlain) checkKeyIsGiven(keys, block, path)
        header = keys && openHeader({ keys, newCipher: newAesGcm }, block, name, path)
        if (keys !== undefined && header?.isIntact !== true) throw new CorruptionError(path, 0, 'its header is invalid')
        if (keys !== undefined) continue
      }
      if (header === undefined) {
        yield block
        continue
      }
      const plain = new Uint8Array(Math.max(block.length - partOverhead, 0))
      if (block.length < partOverhead || !header.cipher.open(number++, plain.length, block, 0, plain, 0))
        throw new CorruptionError(path, 0, `block ${number} does not match its authentication tag`)
      if (plain.length === 0) return
      yield plain
    }
    if (keys !== undefined) throw new CorruptionError(path, 0, 'its last blocks are missing')
  } finally {
    header?.cipher.close()
  }
}

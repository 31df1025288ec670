import { createCipheriv, createDecipheriv, createHash, diffieHellman, hash, hkdfSync, randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { deflateRaw, deflateRawSync, inflateRaw, inflateRawSync, type ZlibOptions } from 'node:zlib'
import { damaged } from './errors.js'
import { type BackupKey, newPrivateKey, publicKeyOf, rawPublicKey } from './keys.js'

/*
 * docs/internals/backup-formats.md#backup-object-format
 *
 *   "CSKB" | version u8 | mode u8 | 32 bytes: a new public key, a salt, or zeros | deflated content | tag, 16 bytes
 */

const magic = 'CSKB'
const version = 1
const mode = { plain: 0, forRestoreKey: 1, forWriteKey: 2 } as const
const headerBytes = 38
const tagBytes = 16
/** An all-zero nonce is safe, because each object is encrypted with its own key. */
const nonce = Buffer.alloc(12)
const contentBytesMax = 2 ** 30
const chunkSize = 1 << 20

/**
 * The context that a backup object's authentication tag covers. An object that is renamed, or copied into the backup of
 * another database, fails verification.
 */
export interface ObjectBinding {
  readonly databaseId: string
  readonly name: string
  /** Encryption key, or `undefined` if the backup is not encrypted. */
  readonly key: BackupKey | undefined
  /**
   * Whether the write key can also decrypt this object. Normally that key only encrypts, and decrypting needs the
   * restore key.
   */
  readonly isForWriter?: boolean
}

const modeOf = ({ key, isForWriter }: ObjectBinding) =>
  key === undefined ? mode.plain : isForWriter ? mode.forWriteKey : mode.forRestoreKey

const associatedData = (header: Buffer, { databaseId, name }: ObjectBinding) =>
  Buffer.concat([header, Buffer.from(`${databaseId}/${name}`)])

const objectKey = (key: BackupKey, sharedSecret: Buffer, header: Buffer) =>
  Buffer.from(hkdfSync('sha256', Buffer.concat([sharedSecret, key.secret]), header, 'caskade backup object', 32))

const checksum = (aad: Buffer, body: Buffer) =>
  createHash('sha256').update(aad).update(body).digest().subarray(0, tagBytes)

export const sha256Of = (object: Uint8Array): string => hash('sha256', object)

export function checkSha256(object: Uint8Array, name: string, sha256: string | undefined): void {
  if (sha256 !== undefined && sha256Of(object) !== sha256)
    throw damaged(name, 'is truncated or modified, or was replaced by another object')
}

/**
 * Compression functions. Worker thread jobs use `sync`, because the asynchronous calls of all threads in a process
 * share libuv's four-thread pool.
 */
const zlib = {
  async: { deflate: promisify(deflateRaw), inflate: promisify(inflateRaw) },
  sync: {
    deflate: async (bytes: Uint8Array, options: ZlibOptions) => deflateRawSync(bytes, options),
    inflate: async (bytes: Uint8Array, options: ZlibOptions) => inflateRawSync(bytes, options),
  },
}
type ZlibMode = 'async' | 'sync'

/** Compresses `content` and encrypts it. If the backup has no key, it appends a checksum instead of encrypting. */
export async function sealObject(
  content: Uint8Array,
  binding: ObjectBinding,
  zlibMode: ZlibMode = 'async',
): Promise<Buffer> {
  const body = await zlib[zlibMode].deflate(content, { level: 1, chunkSize })
  const header = Buffer.alloc(headerBytes)
  header.write(magic)
  header.set([version, modeOf(binding)], magic.length)
  const { key } = binding
  if (key === undefined) return Buffer.concat([header, body, checksum(associatedData(header, binding), body)])
  const privateKey = binding.isForWriter ? undefined : newPrivateKey()
  header.set(privateKey ? rawPublicKey(privateKey) : randomBytes(32), 6)
  const sharedSecret = privateKey ? diffieHellman({ privateKey, publicKey: key.publicKey }) : Buffer.alloc(0)
  const cipher = createCipheriv('aes-256-gcm', objectKey(key, sharedSecret, header), nonce).setAAD(
    associatedData(header, binding),
  )
  return Buffer.concat([header, cipher.update(body), cipher.final(), cipher.getAuthTag()])
}

/**
 * Verifies, decrypts and decompresses an object. Throws `CASKADE_CORRUPTION` with the object's name if any step fails.
 */
export async function openObject(
  object: Buffer,
  binding: ObjectBinding,
  zlibMode: ZlibMode = 'async',
): Promise<Buffer> {
  const { name, key } = binding
  if (object.length < headerBytes + tagBytes || object.toString('latin1', 0, magic.length) !== magic)
    throw damaged(name, 'is truncated, or is not a backup object')
  if (object[4] !== version)
    throw damaged(name, `has the unknown format version ${object[4]}: it is damaged, or a later release wrote it`)
  const header = object.subarray(0, headerBytes)
  const [body, tag] = [object.subarray(headerBytes, -tagBytes), object.subarray(-tagBytes)]
  const aad = associatedData(header, binding)
  let verified: Buffer | undefined
  if (object[5] === modeOf(binding))
    verified = key ? decrypt(key, header, aad, body, tag) : checksum(aad, body).equals(tag) ? body : undefined
  if (verified === undefined) throw damaged(name, 'is truncated or modified, or was written under another name')
  // Size the output chunk to fit: zlib returns a short result as a view, which keeps the entire chunk in memory.
  const options = { maxOutputLength: contentBytesMax, chunkSize: Math.min(chunkSize, 64 + 2 * verified.length) }
  return zlib[zlibMode].inflate(verified, options).catch(() => {
    throw damaged(name, 'cannot be decompressed')
  })
}

function decrypt(key: BackupKey, header: Buffer, aad: Buffer, body: Buffer, tag: Buffer): Buffer | undefined {
  try {
    const sharedSecret =
      header[5] === mode.forWriteKey
        ? Buffer.alloc(0)
        : diffieHellman({ privateKey: key.privateKey!, publicKey: publicKeyOf(header.subarray(6)) })
    const decipher = createDecipheriv('aes-256-gcm', objectKey(key, sharedSecret, header), nonce)
    const plain = decipher.setAAD(aad).setAuthTag(tag).update(body)
    decipher.final()
    return plain
  } catch {
    return undefined
  }
}

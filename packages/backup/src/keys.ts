import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto'
import { BackupError } from './errors.js'

/**
 * A parsed backup key: either a write key, which can only create backups, or a restore key, which can also read them.
 * Both contain the shared `secret`, which is needed to create an object that a restore accepts.
 */
export interface BackupKey {
  readonly publicKey: KeyObject
  /** The X25519 private key, or `undefined` in a write key, which cannot read backups. */
  readonly privateKey: KeyObject | undefined
  readonly secret: Buffer
  /** Identifies the key pair. A write key and its restore key have the same fingerprint. */
  readonly fingerprint: string
}

export const rawPublicKey = (key: KeyObject): Buffer => Buffer.from(key.export({ format: 'jwk' }).x!, 'base64url')

export const publicKeyOf = (raw: Buffer): KeyObject =>
  createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'X25519', x: raw.toString('base64url') } })

/** The PKCS #8 header that precedes the 32 bytes of an X25519 private key (RFC 8410). */
const privateKeyStart = Buffer.from('302e020100300506032b656e04220420', 'hex')

const privateKeyOf = (raw: Buffer): KeyObject =>
  createPrivateKey({ format: 'der', type: 'pkcs8', key: Buffer.concat([privateKeyStart, raw]) })

export const newPrivateKey = (): KeyObject => generateKeyPairSync('x25519').privateKey

/**
 * Generates a pair of backup keys, each as the text of a key file. `writeKey` can write backups but not read them, and
 * `restoreKey` can do both. Keep `restoreKey` on another machine: without it, nothing can be restored.
 */
export function newKeys(): { writeKey: string; restoreKey: string } {
  const { x, d } = newPrivateKey().export({ format: 'jwk' })
  const secret = randomBytes(32).toString('base64url')
  return {
    writeKey: `caskade-backup-write-key-1 ${x} ${secret}\n`,
    restoreKey: `caskade-backup-restore-key-1 ${x} ${secret} ${d}\n`,
  }
}

export function parseKey(text: string): BackupKey {
  const [, kind, x, secretText, d] =
    /^caskade-backup-(write|restore)-key-1 ([\w-]{43}) ([\w-]{43})(?: ([\w-]{43}))?$/.exec(text.trim()) ?? []
  if (x === undefined || (kind === 'restore') !== (d !== undefined))
    throw new BackupError(
      'CASKADE_WRONG_KEY',
      'the given key has the wrong format for backups: ' +
        'use the file write.key or restore.key from "caskade key new --backup"',
    )
  const raw = Buffer.from(x, 'base64url')
  const secret = Buffer.from(secretText!, 'base64url')
  const privateKey = d === undefined ? undefined : privateKeyOf(Buffer.from(d, 'base64url'))
  if (privateKey !== undefined && !rawPublicKey(createPublicKey(privateKey)).equals(raw))
    throw new BackupError('CASKADE_WRONG_KEY', 'the restore key is damaged: its private and public parts do not match')
  const fingerprint = createHash('sha256').update(raw).update(secret).digest('hex').slice(0, 16)
  return { publicKey: publicKeyOf(raw), privateKey, secret, fingerprint }
}

import { basename } from 'node:path'
import { WrongKeyError } from '../errors/errors.js'
import type { ReadFile } from '../io/storage.js'
import { parseFileName } from '../manifest/file-names.js'
import { encodeManifestHeader, encryptedManifestVersion } from '../manifest/manifest-format.js'
import { headerBytes, keyIdsIn } from './encrypted-file-format.js'

/**
 * A file that can contain keys or values, and is therefore encrypted. A store's other files contain only a file name, a
 * time, a process id or zeros.
 */
export interface EncryptableFile {
  readonly kind: 'table' | 'segment' | 'manifest'
  /** The file's original name, without a suffix added by a repair or rewrite. */
  readonly name: string
}

/**
 * Classifies a file by its name, ignoring the number that a repair may append and the `.tmp` of a rewrite. Returns
 * `undefined` for files that are never encrypted.
 */
export function encryptableFileOf(path: string): EncryptableFile | undefined {
  const name = basename(path).replace(/(?:\.\d+)?(?:\.tmp)?$/, '')
  const kind = parseFileName(name)?.kind
  return kind === 'table' || kind === 'segment' || kind === 'manifest' ? { kind, name } : undefined
}

/**
 * The plaintext prefix of an encrypted manifest: a manifest header with a very high version, which makes releases
 * without encryption reject the store.
 */
export const encryptedManifestPrefix = encodeManifestHeader(encryptedManifestVersion)

export interface FileStart {
  /**
   * The raw bytes from the place in the file where the encryption header belongs. They are not validated, and are
   * something else in an unencrypted file.
   */
  readonly header: Uint8Array
  /**
   * Whether the file starts like an unencrypted file. The magic alone does not decide that, because an encrypted
   * manifest starts with the same magic.
   */
  readonly isPlain: boolean
}

export function readStart(file: ReadFile, { kind }: EncryptableFile): FileStart {
  const at = kind === 'manifest' ? encryptedManifestPrefix.length : 0
  const bytes = Buffer.alloc(at + headerBytes)
  file.read(bytes, 0, Math.min(bytes.length, file.size), 0)
  const header = bytes.subarray(at)
  const hasPlainMagic = /^(?:CSKDLOG|CASKSST|CSKDMAN)/.test(bytes.toString('latin1', 0, 7))
  // A crash may have truncated an encrypted manifest in the middle of `encryptedManifestPrefix`.
  const hasGate =
    file.size < encryptedManifestPrefix.length ||
    bytes.subarray(0, encryptedManifestPrefix.length).equals(encryptedManifestPrefix)
  return { header, isPlain: hasPlainMagic && !hasGate && keyIdsIn(header).length === 0 }
}

/** Reads a file's encryption header. Throws for a plaintext file, because its content cannot be authenticated. */
export function readHeader(file: ReadFile, encryptable: EncryptableFile): Uint8Array {
  const { header, isPlain } = readStart(file, encryptable)
  if (isPlain) throw WrongKeyError.plain(file.path)
  return header
}

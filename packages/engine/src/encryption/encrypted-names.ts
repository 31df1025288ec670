import { basename } from 'node:path'
import { WrongKeyError } from '../errors.js'
import type { ReadFile } from '../io/storage.js'
import { parseFileName } from '../manifest/file-names.js'
import { encodeManifestHeader, encryptedManifestVersion } from '../manifest/manifest-format.js'
import { headerBytes, keyIdsIn } from './encrypted-file-format.js'

/** A file that can have keys or values. The others of a store have a name of a file, a time, a process id, or zeros. */
export interface EncryptableFile {
  readonly kind: 'table' | 'segment' | 'manifest'
  /** As it was when the file was written. */
  readonly name: string
}

/** A repair may add a number to a name, and a rewrite writes to a temporary one. */
export function encryptableFileOf(path: string): EncryptableFile | undefined {
  const name = basename(path).replace(/(?:\.\d+)?(?:\.tmp)?$/, '')
  const kind = parseFileName(name)?.kind
  return kind === 'table' || kind === 'segment' || kind === 'manifest' ? { kind, name } : undefined
}

/** An encrypted manifest begins as one of a later version would. So releases without encryption refuse the store. */
export const manifestGate = encodeManifestHeader(encryptedManifestVersion)

export interface FileStart {
  /** The bytes at the place of the header. */
  readonly header: Uint8Array
  /** It begins as a file of its kind does without encryption. */
  readonly isPlain: boolean
}

export function readStart(file: ReadFile, { kind }: EncryptableFile): FileStart {
  const at = kind === 'manifest' ? manifestGate.length : 0
  const bytes = Buffer.alloc(at + headerBytes)
  file.read(bytes, 0, Math.min(bytes.length, file.size), 0)
  const header = bytes.subarray(at)
  const hasPlainMagic = /^(?:CSKDLOG|CASKSST|CSKDMAN)/.test(bytes.toString('latin1', 0, 7))
  // A crash may have cut a manifest within the gate.
  const hasGate = file.size < manifestGate.length || bytes.subarray(0, manifestGate.length).equals(manifestGate)
  return { header, isPlain: hasPlainMagic && !hasGate && keyIdsIn(header).length === 0 }
}

/** The header of a file. A plain file is refused: anybody could have written it. */
export function readHeader(file: ReadFile, encryptable: EncryptableFile): Uint8Array {
  const { header, isPlain } = readStart(file, encryptable)
  if (isPlain) throw WrongKeyError.plain(file.path)
  return header
}

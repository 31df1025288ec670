import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import { CorruptionError, NewerFormatError, WrongKeyError } from '../errors/errors.js'
import type { ManifestEdit } from './manifest-state.js'

/**
 * The format of the manifest, a log of edits to the set of live files. See docs/internals/engine/manifest-format.md.
 *
 *   header: magic u64 | version u32 | crc u32
 *   frame:  crc u32 | length u32 | an edit as JSON in UTF-8; the checksum is seeded with the frame's offset
 *
 * Edits are JSON because they are rare (one per flush), are read by people during debugging, and gain new fields.
 * CURRENT names the active manifest as `MANIFEST-000001 <crc of the name, hex>\n`, and is replaced by a rename.
 */
/** "CSKDMAN\n" */
const manifestMagic = 0x0a4e414d444b5343n
/**
 * The highest supported format version. All versions share one layout. A higher version only locks out older releases,
 * which would ignore new fields and keep writing.
 */
export const manifestVersion = 8
/** Pseudo-version that marks an encrypted manifest. The encrypted file follows the 16-byte header. */
export const encryptedManifestVersion = 256
export const manifestHeaderBytes = 16
const frameHeaderBytes = 8

export const currentName = 'CURRENT'
export const manifestName = (fileNumber: number) => `MANIFEST-${String(fileNumber).padStart(6, '0')}`

const checksum = (bytes: Uint8Array, start: number, end: number, seed: number) =>
  crc32(bytes, viewOf(bytes), start, end, seed)

export function encodeManifestHeader(version: number): Uint8Array {
  const bytes = new Uint8Array(manifestHeaderBytes)
  const view = viewOf(bytes)
  view.setBigUint64(0, manifestMagic, true)
  view.setUint32(8, version, true)
  view.setUint32(12, checksum(bytes, 0, 12, 0), true)
  return bytes
}

export function encodeEdit(edit: ManifestEdit, offset: number): Uint8Array {
  const payload = new TextEncoder().encode(JSON.stringify(edit))
  const bytes = new Uint8Array(frameHeaderBytes + payload.length)
  bytes.set(payload, frameHeaderBytes)
  const view = viewOf(bytes)
  view.setUint32(4, payload.length, true)
  view.setUint32(0, checksum(bytes, 4, bytes.length, offset), true)
  return bytes
}

export interface ManifestContents {
  version: number
  edits: ManifestEdit[]
  /** End offset of the last valid edit. */
  end: number
}

/** Decodes edits up to the first invalid one. The caller decides whether the rest is a torn tail or corruption. */
export function decodeManifest(bytes: Uint8Array, file: string): ManifestContents {
  if (bytes.length < manifestHeaderBytes) throw new CorruptionError(file, 0, `it is only ${bytes.length} bytes long`)
  const view = viewOf(bytes)
  if (view.getBigUint64(0, true) !== manifestMagic) throw new CorruptionError(file, 0, 'not a manifest (bad magic)')
  if (view.getUint32(12, true) !== checksum(bytes, 0, 12, 0))
    throw new CorruptionError(file, 0, 'manifest header checksum mismatch')
  const version = view.getUint32(8, true)
  if (version === encryptedManifestVersion) throw WrongKeyError.missing(file)
  if (version > manifestVersion) throw new NewerFormatError(file, version, manifestVersion)
  const edits: ManifestEdit[] = []
  let offset = manifestHeaderBytes
  while (offset + frameHeaderBytes <= bytes.length) {
    const end = offset + frameHeaderBytes + view.getUint32(offset + 4, true)
    if (end > bytes.length || view.getUint32(offset, true) !== checksum(bytes, offset + 4, end, offset)) break
    edits.push(JSON.parse(new TextDecoder().decode(bytes.subarray(offset + frameHeaderBytes, end))))
    offset = end
  }
  return { version, edits, end: offset }
}

export function encodeCurrent(name: string): Uint8Array {
  const bytes = new TextEncoder().encode(name)
  return new TextEncoder().encode(`${name} ${checksum(bytes, 0, bytes.length, 0).toString(16).padStart(8, '0')}\n`)
}

export function decodeCurrent(bytes: Uint8Array, file: string): string {
  const text = new TextDecoder().decode(bytes)
  const name = text.split(' ')[0] ?? ''
  if (!/^MANIFEST-\d{6,}$/.test(name) || text !== new TextDecoder().decode(encodeCurrent(name)))
    throw new CorruptionError(file, 0, 'it does not contain the name of a manifest with a valid checksum')
  return name
}

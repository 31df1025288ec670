import { viewOf } from '../bytes/bytes.js'
import type { KeyRing } from '../interface/key-ring.js'
import type { NewAesGcm } from '../io/aes-gcm.js'
import { bytesInUse } from '../io/bytes-in-use.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { removeQuietly, writeWhole } from '../io/write-whole.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, sealBytes } from '../log/segment-format.js'
import { nextFrame } from '../log/segment-salvage.js'
import { copyBytes } from '../manifest/copy-run.js'
import { lostPath } from '../manifest/file-names.js'
import { nextTurn } from '../tools/real-timers.js'
import { checkKeyIsGiven, keyIdsIn } from './encrypted-file-format.js'
import { withEncryption } from './encrypted-storage.js'
import { encryptableFilesIn, type ProbedFile } from './key-check.js'

/** A table, segment or manifest, with the id of the key that encrypts it. */
export interface FileKey {
  readonly path: string
  readonly bytes: number
  /** Id of the file's encryption key, or `undefined` if the file is not encrypted. */
  readonly keyId: string | undefined
}

/**
 * Yields the encryptable files in a directory and its `lost/` folder. It skips blank files, such as a preallocated
 * segment or a newly created file.
 */
function* filesOf(disk: Storage, directory: string): Generator<ProbedFile> {
  for (const each of [directory, lostPath(directory)])
    for (const file of encryptableFilesIn(disk, each))
      if (file.isPlain || keyIdsIn(file.header).length > 0 || bytesInUse(disk, file.path, 0) > 0) yield file
}

export const fileKeysIn = (disk: Storage, directory: string): FileKey[] =>
  Array.from(filesOf(disk, directory), ({ path, bytes, header }) => ({ path, bytes, keyId: keyIdsIn(header)[0] }))

/**
 * Rewrites every file that is not encrypted with the first key, and returns the rewritten files. The caller must hold
 * the directory's lock.
 *
 * Crash safety: each new file has the same content as the old one, and replaces it by a rename. After a crash every
 * file is therefore intact, and the next run rewrites the rest. The manifest is rewritten first, so that from then on
 * the store cannot be opened without a key.
 */
export async function rewriteFiles(
  disk: Storage,
  directory: string,
  keys: KeyRing,
  newCipher?: NewAesGcm,
): Promise<FileKey[]> {
  const encrypted = withEncryption(disk, keys, newCipher)
  const files = [...filesOf(disk, directory)].filter(({ header }) => !keyIdsIn(header).includes(keys[0]!.id))
  for (const { header, path } of files) checkKeyIsGiven(keys, header, path)
  const rewritten: FileKey[] = []
  for (const { path, kind, header, bytes } of files) {
    const [keyId] = keyIdsIn(header)
    const source = keyId === undefined ? disk : encrypted
    const temporary = `${path}.tmp`
    disk.remove(temporary)
    try {
      if (kind === 'segment') copySegment(source, path, encrypted, temporary)
      else if (kind === 'manifest') writeWhole(encrypted, temporary, readWhole(source, path))
      else copyBytes(source, path, encrypted, temporary, source.size(path)!)
    } catch (error) {
      removeQuietly(disk, temporary)
      throw error
    }
    disk.rename(temporary, path)
    if (kind === 'manifest') disk.syncDirectory(directory)
    rewritten.push({ path, bytes, keyId })
    await nextTurn()
  }
  disk.syncDirectory(directory)
  if (files.some(({ path }) => path.startsWith(lostPath(directory)))) disk.syncDirectory(lostPath(directory))
  return rewritten
}

/**
 * Copies a log segment into an encrypted file. Each valid frame (a write or atomic batch) becomes one AES-GCM message.
 * Torn or corrupt bytes are preserved at their offsets, by encrypting them together with the next valid frame.
 */
function copySegment(source: Storage, from: string, target: Storage, to: string): void {
  const plain = readWhole(source, from)
  const segment = { bytes: plain, view: viewOf(plain) }
  const used = bytesInUse(source, from, 0)
  const file = target.createSegment(to, align8(Math.max(plain.length, framesStart)) + 2 * sealBytes, framesStart)
  try {
    file.bytes.set(plain.subarray(0, used))
    file.commit(0, framesStart)
    const salt = used < framesStart ? 0 : segment.view.getUint32(12, true)
    for (let start = framesStart; start < used;) {
      const frame = frameEnd(segment.view, plain, salt, start) > 0 ? start : nextFrame(segment, salt, start + 8, used)
      const end = frame < used ? frameEnd(segment.view, plain, salt, frame) : Math.max(align8(used), start + sealBytes)
      file.commit(start, end)
      if (end - start === frameHeaderBytes) break
      start = align8(end)
    }
    file.sync()
  } finally {
    file.close()
  }
}

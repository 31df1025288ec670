import { join, resolve } from 'node:path'
import { crc32 } from 'node:zlib'
import { refuseUnfinishedRestore } from '../database/copy.js'
import { keyIdOfBlocks } from '../encryption/encrypted-blocks.js'
import { CaskadeError } from '../errors/errors.js'
import type { EncryptionOptions } from '../interface/key-ring.js'
import type { OpenOptions, Store } from '../interface/store.js'
import { openNodeStorage } from '../io/node-storage.js'
import type { Storage } from '../io/storage.js'
import { isMemberFolder } from '../manifest/member-directory.js'
import { openStore } from '../open.js'

/*
 * A server keeps some records outside the store in its data directory: on other members, in a member's state store, or
 * in the file `BUCKETS` of a backup. Programs without the cluster's code use this module to find out whether it does.
 */

/** In a member's state store, the keys of multi-master records are below this one. See `EngineReplicaStore`. */
const recordKeysEnd = Uint8Array.of(0xff, 0xfc)
const topologyKey = Buffer.from('\xff\xfftopology', 'latin1')
/** Offset of the epoch in every version of docs/internals/cluster/peer-formats.md#topology-format. */
const epochOffset = 8
const blockHeaderBytes = 8

function readFile<T>(storage: Storage, path: string, use: (read: (at: number, length: number) => Buffer) => T): T {
  using file = storage.open(path, false)
  return use((at, length) => {
    const bytes = Buffer.alloc(Math.max(0, Math.min(length, file.size - at)))
    if (bytes.length > 0) file.read(bytes, 0, bytes.length, at)
    return bytes
  })
}

/** Whether the file `BUCKETS` has only settings. See docs/internals/backup-formats.md#the-file-buckets. */
const hasOnlySettings = (storage: Storage, path: string): boolean =>
  readFile(storage, path, (read) => {
    // Encryption adds a block before the settings, and one after them.
    for (let [at, block, blocks] = [0, 0, 1]; ; block++) {
      const header = read(at, blockHeaderBytes)
      if (header.length < blockHeaderBytes) return false
      const length = header.readUInt32LE(4)
      if (block === blocks) return length === 0
      if (block === 0 && keyIdOfBlocks(read(blockHeaderBytes, length)) !== undefined) blocks = 3
      at += blockHeaderBytes + length
    }
  })

/** Throws if `directory` is a backup, or has been restored from one, and its multi-master records are in `BUCKETS`. */
export function checkNoBucketRecords(directory: string): void {
  const [storage, path] = [openNodeStorage({ mmap: 'off' }), join(directory, 'BUCKETS')]
  if (storage.identify(path) === undefined || hasOnlySettings(storage, path)) return
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    `${directory} has multi-master records in its file BUCKETS, which only a node can load. For all records, run ` +
      `"caskade restore ${directory} --data-dir NEW" and "caskade server --data-dir NEW", and then connect to ` +
      'caskade://HOST:7379 or use "caskade export". For a copy of only the strong records, restore with --no-buckets',
  )
}

/** Whether the store beside a member's `cluster` folder is known to have all records of the cluster. */
async function isWholeMember(storage: Storage, folder: string, encryption?: EncryptionOptions): Promise<boolean> {
  const marker = readFile(storage, join(folder, 'MEMBER'), (read) => read(0, Number.POSITIVE_INFINITY))
  const [json = '', checksum = ''] = marker.toString().split('\n')
  if (crc32(json) !== Number.parseInt(checksum, 16)) return false
  const { addresses, wholeEpoch } = JSON.parse(json) as { addresses: string[]; wholeEpoch?: number }
  await using state = await openStore(join(folder, 'node'), { readOnly: true, encryption })
  // The marker is written after the topology, so it may describe an earlier one.
  const topology = Buffer.from((await state.get(topologyKey))!)
  if (Number(topology.readBigUInt64LE(epochOffset)) === wholeEpoch) return true
  if (addresses.length > 0) return false
  for await (const _ of state.scan({ lt: recordKeysEnd, limit: 1 })) return false
  return true
}

/**
 * Opens a store like `openStore`, for a program that takes it for the whole database.
 *
 * @throws `CASKADE_WRONG_STORE` if the database may have records that are not in the store.
 * @throws `CASKADE_UNAVAILABLE` if a restore into the store's node is unfinished.
 */
export async function openWholeStore(directory: string, options: OpenOptions): Promise<Store> {
  const path = resolve(directory)
  checkNoBucketRecords(path)
  // The store's lock keeps a member from starting during the check.
  const store = await openStore(directory, options)
  try {
    refuseUnfinishedRestore(path, store.bareCatalog?.value)
    await checkMember(path, options.encryption)
    return store
  } catch (error) {
    await store.close()
    throw error
  }
}

async function checkMember(path: string, encryption: EncryptionOptions | undefined): Promise<void> {
  const [storage, folder] = [openNodeStorage({ mmap: 'off' }), join(path, 'cluster')]
  if (!isMemberFolder(storage, folder)) return
  // A member whose state is unreadable cannot tell what it has.
  if (await isWholeMember(storage, folder, encryption).catch(() => false)) return
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    `${path} belongs to a member of a cluster, which may have multi-master records or only some partitions. For all ` +
      'records, start the node, and connect to caskade://HOST:7379 or use "caskade export". For a standalone copy ' +
      `of only this member's strong records, run "caskade backup --data-dir ${path} --partial"`,
  )
}

/** Throws if a checkpoint of the store in `directory` would lack the buckets, which a member keeps beside its store. */
export function checkNoMemberBackup(directory: string): void {
  if (!isMemberFolder(openNodeStorage({ mmap: 'off' }), join(directory, 'cluster'))) return
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    `${directory} belongs to a member of a cluster, and this backup would lack its buckets: close the database, and ` +
      `run "caskade backup --data-dir ${directory}"`,
  )
}

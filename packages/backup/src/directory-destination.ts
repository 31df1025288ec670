import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  type EncryptionOptions,
  firstContentOf,
  type IngestRecord,
  openStore,
  redoManifestVersion,
  type Store,
  versionMin,
} from '@caskade/engine'
import { copyTime } from '@caskade/engine/internal'
import { syncDirectory, writeAtomically } from './atomic-file.js'
import { decodeRecords, listsRedoRecords, splitRecords } from './backup-record-format.js'
import { multiMasterRecordTest } from './bucket-layout.js'
import { BucketSpool } from './bucket-spool.js'
import { type BackupClock, type Destination, type RestorePlan, restoreIndexes } from './destination.js'
import { BackupError } from './errors.js'
import type { RestoreBatch } from './load-commands.js'
import type { Protections } from './loading-protocol.js'
import { noProtections, type OwnProtections } from './protection-policy.js'
import type { DatabaseSettings } from './repository.js'
import { ifMissing } from './target.js'

/** Name of the marker file that keeps a store from opening the directory while the restore is unfinished. */
const unfinishedName = 'UNFINISHED'
const workName = 'restoring'

/**
 * Restores to a directory. It builds the store in a subdirectory, and moves the files up when the store is complete.
 * Bucket settings and multi-master records go into the file `BUCKETS`, which a node loads when it first starts there.
 */
export class DirectoryDestination implements Destination {
  readonly copyMethod = 'targetToDirectory'
  readonly own: OwnProtections = noProtections
  readonly writesMax = 1
  readonly batchBytes = 32 << 20
  readonly #directory: string
  readonly #signal: AbortSignal | undefined
  readonly #encryption: EncryptionOptions | undefined
  #store: Store | undefined
  #buckets: DatabaseSettings['buckets'] = []
  /** Absent if no buckets are restored. */
  #spool: BucketSpool | undefined

  constructor(directory: string, signal: AbortSignal | undefined, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#directory = directory
    this.#signal = signal
  }

  workDirectoryOf(): string {
    return this.#workPath('changes')
  }

  #workPath(name = ''): string {
    return join(this.#directory, workName, name)
  }

  async unfinishedPlan(): Promise<RestorePlan | undefined> {
    const plan = await readFile(this.#workPath('plan.json'), 'utf8').catch(ifMissing)
    if (plan !== undefined) return JSON.parse(plan)
    await this.#checkEmpty()
    return undefined
  }

  async #checkEmpty(): Promise<void> {
    const names = (await readdir(this.#directory).catch(ifMissing)) ?? []
    const own = names.includes(workName) ? [workName, unfinishedName] : []
    const content = firstContentOf(names.filter((name) => !own.includes(name)))
    if (content === undefined) return
    throw new BackupError(
      'CASKADE_BAD_DESTINATION',
      `${this.#directory} is not empty: it contains ${content}. Choose another directory, or move this one away`,
    )
  }

  async begin(plan: RestorePlan, { buckets }: DatabaseSettings, _: Protections, clock: BackupClock): Promise<void> {
    await mkdir(this.#workPath(), { recursive: true, mode: 0o700 })
    await syncDirectory(dirname(this.#directory))
    if (existsSync(this.#workPath('built'))) return
    // Open the store before saving the restore's progress file, because the store's lock keeps out a concurrent
    // restore.
    this.#store = await openStore(this.#workPath('store'), { uniqueVersions: true, encryption: this.#encryption })
    copyTime(clock, this.#store)
    const marker = join(this.#directory, unfinishedName)
    await this.#checkEmpty()
    await writeAtomically(marker, 'A restore has not ended. Run the same one again, or remove this directory.\n')
    // A store may have been created here just before the marker, which must then not lock it.
    await this.#checkEmpty().catch(async (error: unknown) => {
      await this.discard()
      throw error
    })
    await this.savePlan(plan)
    this.#buckets = buckets
    if (plan.hasBucketFile) this.#spool = await BucketSpool.open(this.#workPath('buckets'), this.#encryption)
  }

  async write(batches: readonly RestoreBatch[]): Promise<void> {
    let lists = batches.map(({ bytes }) => bytes)
    if (this.#spool !== undefined) {
      const isMultiMaster = multiMasterRecordTest(this.#buckets, this.#store!.clock.now())
      const split = lists.map((list) => splitRecords(list, isMultiMaster))
      await this.#spool.add(split.map(([multiMaster]) => multiMaster))
      lists = split.map(([, strong]) => strong)
    }
    function* ingested(): Generator<IngestRecord> {
      for (const bytes of lists)
        for (const { key, value, tag, expiresAt, stamp } of decodeRecords(bytes)) {
          yield stamp < versionMin
            ? { key, value, tag, expiresAt, writtenAt: stamp }
            : { key, value, tag, expiresAt, version: stamp }
        }
    }
    if (lists.some(listsRedoRecords)) await this.#store!.raiseFormat(redoManifestVersion)
    await this.#store!.ingest(ingested(), this.#signal && { signal: this.#signal })
  }

  savePlan(plan: RestorePlan): Promise<void> {
    return writeAtomically(this.#workPath('plan.json'), JSON.stringify(plan))
  }

  async finish({ catalog }: DatabaseSettings, protections: Protections): Promise<void> {
    if (this.#store !== undefined) {
      // This creates the store's catalog even without protections. A store with a catalog uses hybrid timestamps as the
      // versions of new writes, which matches the versions of the restored records. An interrupted run may have left
      // other users.
      await this.#store.catalog!.change(({ users: _, awaitsLogin: _awaits, ...own }) => ({ ...own, ...protections }))
      await restoreIndexes(this.#store.catalog!.indexes, catalog, this.#signal)
      await this.#spool?.writeTo(this.#workPath('store'), this.#buckets)
      await this[Symbol.asyncDispose]()
      await writeAtomically(this.#workPath('built'), '')
    }
    for (const name of (await readdir(this.#workPath('store')).catch(ifMissing)) ?? [])
      await rename(this.#workPath(`store/${name}`), join(this.#directory, name))
    await syncDirectory(this.#directory)
    await rm(join(this.#directory, unfinishedName), { force: true })
    await syncDirectory(this.#directory)
    await rm(this.#workPath('plan.json'))
    await rm(this.#workPath(), { recursive: true })
  }

  /** Deletes all that the restore has written. The marker goes last, so that no store opens what is left. */
  async discard(): Promise<void> {
    await this[Symbol.asyncDispose]()
    await rm(this.#workPath(), { recursive: true })
    await rm(join(this.#directory, unfinishedName), { force: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#store?.close()
    this.#store = undefined
  }
}

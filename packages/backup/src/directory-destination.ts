import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  type EncryptionOptions,
  firstContentOf,
  type IngestRecord,
  openStore,
  type Store,
  versionMin,
} from '@caskade/engine'
import { decodeRecords } from './backup-record-format.js'
import { type Destination, type RestorePlan, restoreCatalog } from './destination.js'
import { BackupError } from './errors.js'
import type { Batch } from './load-commands.js'
import type { Settings } from './repository.js'
import { ifMissing } from './target.js'
import { syncDirectory, writeWhole } from './whole-file.js'

/** No store opens a directory with this file. */
const unfinishedName = 'UNFINISHED'
const workName = 'restoring'

/** Builds a store in a folder of the directory, and then moves its files up. */
export class DirectoryDestination implements Destination {
  readonly way = 'targetToDirectory'
  readonly writesMax = 1
  readonly batchBytes = 32 << 20
  readonly #directory: string
  readonly #signal: AbortSignal | undefined
  readonly #encryption: EncryptionOptions | undefined
  #store: Store | undefined

  constructor(directory: string, signal: AbortSignal | undefined, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#directory = directory
    this.#signal = signal
  }

  workDirectoryOf(): string {
    return this.#inWork('changes')
  }

  #inWork(name = ''): string {
    return join(this.#directory, workName, name)
  }

  async unfinished(): Promise<RestorePlan | undefined> {
    const plan = await readFile(this.#inWork('plan.json'), 'utf8').catch(ifMissing)
    if (plan !== undefined) return JSON.parse(plan)
    const names = (await readdir(this.#directory).catch(ifMissing)) ?? []
    const content = firstContentOf(names.filter((name) => name !== workName))
    if (content === undefined) return undefined
    throw new BackupError(
      'CASKADE_BAD_DESTINATION',
      `${this.#directory} is not empty: it contains ${content}. Name another directory, or move this one away`,
    )
  }

  async begin(plan: RestorePlan): Promise<void> {
    await mkdir(this.#inWork(), { recursive: true, mode: 0o700 })
    await syncDirectory(dirname(this.#directory))
    if (existsSync(this.#inWork('built'))) return
    // Its lock keeps a second restore out.
    this.#store = await openStore(this.#inWork('store'), { uniqueVersions: true, encryption: this.#encryption })
    await this.note(plan)
    await writeWhole(join(this.#directory, unfinishedName), 'A restore has not ended. Run the same one again.\n')
  }

  async write(batches: readonly Batch[]): Promise<void> {
    function* ingested(): Generator<IngestRecord> {
      for (const { bytes } of batches)
        for (const { key, value, tag, expiresAt, stamp } of decodeRecords(bytes)) {
          yield stamp < versionMin
            ? { key, value, tag, expiresAt, writtenAt: stamp }
            : { key, value, tag, expiresAt, version: stamp }
        }
    }
    await this.#store!.ingest(ingested(), this.#signal && { signal: this.#signal })
  }

  note(plan: RestorePlan): Promise<void> {
    return writeWhole(this.#inWork('plan.json'), JSON.stringify(plan))
  }

  async finish({ catalog }: Settings): Promise<void> {
    if (this.#store !== undefined) {
      // With a catalog, new versions are hybrid times as the restored ones are.
      await this.#store.catalog!.change((own) => own)
      await restoreCatalog(this, this.#store.catalog!.indexes, catalog, this.#signal)
      await this[Symbol.asyncDispose]()
      await writeWhole(this.#inWork('built'), '')
    }
    for (const name of (await readdir(this.#inWork('store')).catch(ifMissing)) ?? [])
      await rename(this.#inWork(`store/${name}`), join(this.#directory, name))
    await syncDirectory(this.#directory)
    await rm(join(this.#directory, unfinishedName), { force: true })
    await syncDirectory(this.#directory)
    await rm(this.#inWork('plan.json'))
    await rm(this.#inWork(), { recursive: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#store?.close()
    this.#store = undefined
  }
}

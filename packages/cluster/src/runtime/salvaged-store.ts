import { constants } from 'node:fs'
import { copyFile, link, mkdtemp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type EncryptionOptions,
  type KeyRange,
  openStore,
  repairStore,
  type Store,
  type StoreEvent,
  storeExists,
} from '@caskade/engine'
import { treatmentOf } from '../store/store-error-policy.js'
import { skipsIntactWrites, storeFile } from '../store/store-file.js'

export interface SalvageOptions {
  readonly encryption?: EncryptionOptions | undefined
  /** The beginning of the path of a temporary directory, which is needed only if the store must be repaired. */
  readonly scratchPrefix: string
  /** Called with each distinct description of data that cannot be read. */
  readonly onDamage: (message: string) => void
}

export interface StoredPair {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

const isCorruption = (error: unknown): boolean => treatmentOf(error) === 'heal'
const hexOf = (key: Uint8Array | undefined): string => Buffer.from(key?.subarray(0, 32) ?? []).toString('hex')

/**
 * Reads what is readable in a closed, possibly corrupt LSM store, without changing its directory. Scans skip corrupt
 * table blocks. After any other corruption, `read` continues in a repaired temporary copy.
 */
export class SalvagedStore implements AsyncDisposable {
  readonly #directory: string
  readonly #options: SalvageOptions
  readonly #reported = new Set<string>()
  #store: Store | undefined
  #copy: string | undefined
  /** Whether the log has intact writes after a gap, which only a repair can read. */
  #skipsWrites = false

  constructor(directory: string, options: SalvageOptions) {
    this.#directory = directory
    this.#options = options
  }

  /**
   * Yields the items of `reader`. If that fails on corruption, `reader` is called once more for the repaired copy, and
   * must continue after its last item.
   *
   * @throws CASKADE_LOCKED if a writer has the store open
   */
  async *read<T>(reader: (store: Store) => Iterable<T>): AsyncGenerator<T> {
    try {
      this.#store = await this.#open(this.#directory)
      if (!this.#skipsWrites) return yield* reader(this.#store)
      this.report(`the log of ${this.#directory} has a gap`)
    } catch (error) {
      const hasLostCurrent = (error as { code?: unknown }).code === 'CASKADE_IO' && !storeExists(this.#directory)
      if (!isCorruption(error) && !hasLostCurrent) throw error
      this.report((error as Error).message.replace(/[.;:] [^.;:]*\brepair\b.*$/s, ''))
    }
    const copy = await this.#repairedCopy()
    await this.#store?.close()
    this.#store = await this.#open(copy)
    yield* reader(this.#store)
  }

  /** Yields a range in key order, without the keys whose newest value may be in a corrupt block. */
  *scan(range: KeyRange): Generator<StoredPair, undefined> {
    const store = this.#store!
    let damaged: KeyRange[] = []
    const onDamage = (keys: KeyRange): void => {
      damaged.push(keys)
      this.report(
        `a block in ${this.#directory} is corrupt, with the stored keys ${hexOf(keys.gte)} to ${hexOf(keys.lt)}`,
      )
    }
    for (const pair of store.scan({ ...range, onDamage })) {
      if (damaged.length > 0) damaged = damaged.filter(({ lt }) => lt === undefined || Buffer.compare(pair.key, lt) < 0)
      // Near a corrupt block, a scan may yield an outdated value, whereas a lookup returns the right one or throws.
      const value = damaged.length === 0 ? pair.value : this.get(pair.key)
      if (value !== undefined) yield { key: pair.key, value }
    }
  }

  /** Returns a key's value, or `undefined` if it is absent or unreadable. */
  get(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#store!.getEntry(key)?.value
    } catch (error) {
      if (!isCorruption(error)) throw error
      return undefined
    }
  }

  report(message: string): void {
    if (this.#reported.has(message)) return
    this.#reported.add(message)
    this.#options.onDamage(message)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.#store?.close()
    } finally {
      if (this.#copy !== undefined) await rm(this.#copy, { recursive: true, force: true })
    }
  }

  #open(directory: string): Promise<Store> {
    const onEvent = (event: StoreEvent): void => {
      if (this.#copy !== undefined) return
      this.#skipsWrites ||= skipsIntactWrites(event)
      if (event.name === 'tail-cut')
        this.report(`${event.details.file} is unreadable at offset ${event.details.offset}`)
    }
    // Without mapping, an unreadable sector causes an error instead of a signal.
    return openStore(directory, { readOnly: true, mmap: 'off', encryption: this.#options.encryption, onEvent })
  }

  async #repairedCopy(): Promise<string> {
    const copy = await mkdtemp(this.#options.scratchPrefix)
    this.#copy = copy
    for (const name of (await readdir(this.#directory)).filter((each) => storeFile.test(each))) {
      const [from, to] = [join(this.#directory, name), join(copy, name)]
      const duplicate = (): Promise<void> => copyFile(from, to, constants.COPYFILE_FICLONE)
      // Tables are never modified in place, so the copy can share them.
      await (name.endsWith('.sst') ? link(from, to).catch(duplicate) : duplicate()).catch((error) => {
        if (error.code !== 'EIO') throw error
        this.report(`${from} cannot be read: ${error.message}`)
      })
    }
    const { damage } = await repairStore(copy, { mmap: 'off', encryption: this.#options.encryption })
    for (const { message } of damage) this.report(message.replaceAll(copy, this.#directory))
    return copy
  }
}

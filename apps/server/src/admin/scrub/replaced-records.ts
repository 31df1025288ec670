import { type EncryptionOptions, type Entry, openStore, type Store, versionMin } from '@caskade/engine'

/**
 * Progress of copying one batch of records aside before a scrub replaces them (`ReplacedRecords.save`). `directory` is
 * the store that holds the copies. It is present only if the batch succeeded and that store is still open.
 */
export type SaveProgress = { readonly isDone: boolean; readonly directory?: string; readonly failure?: string }

/** A clock that stays at 0, so that saved records never expire. */
const clock = (): number => 0

/**
 * Keeps a copy of the local records that one scrub is about to replace with those of other replicas. They are written
 * to a separate store, which is created when the first record is saved.
 */
export class ReplacedRecords {
  readonly #directory: string
  readonly #encryption: EncryptionOptions | undefined
  #store: Store | undefined
  #work: Promise<void> = Promise.resolve()
  #step = 0
  #progress: SaveProgress = { isDone: true }

  constructor(directory: string, encryption: EncryptionOptions | undefined) {
    this.#directory = directory
    this.#encryption = encryption
  }

  /**
   * Starts copying the records that `read` returns into a separate store, and reports the progress. `step` is the
   * request's number: repeat the call with the same number until `isDone`. The copies are then fsynced, unless
   * `failure` is set. If `read` is `undefined`, the call closes that store instead.
   */
  save(step: number, read: (() => readonly Entry[]) | undefined): SaveProgress {
    if (step === this.#step) return this.#progress
    const progress = { isDone: false }
    this.#step = step
    this.#progress = progress
    this.#work = this.#work
      .then(() => (read === undefined ? this.#closeStore() : this.#write(read())))
      .then(
        () => this.#store && { directory: this.#directory },
        ({ message }: Error) => ({ failure: message }),
      )
      .then((result) => void Object.assign(progress, result, { isDone: true }))
    return progress
  }

  async #write(entries: readonly Entry[]): Promise<void> {
    if (entries.length === 0) return
    this.#store ??= await openStore(this.#directory, {
      encryption: this.#encryption,
      clock,
      readOnly: false,
      memtableBytes: 4 << 20,
    })
    for (const { key, value, expiresAt, tag, version, writtenAt } of entries)
      await this.#store.put(key, value, { expiresAt, tag, ...(version < versionMin ? { writtenAt } : { version }) })
    await this.#store.sync()
  }

  async #closeStore(): Promise<void> {
    const store = this.#store
    this.#store = undefined
    await store?.close()
  }

  close(): Promise<void> {
    this.save(-1, undefined)
    return this.#work
  }
}

/** Yields each record that `ReplacedRecords` saved in `directory` as a line of JSON, for `caskade dump`. */
export async function* replacedLines(
  directory: string,
  encryption: EncryptionOptions | undefined,
): AsyncGenerator<string> {
  const store = await openStore(directory, { encryption, clock, readOnly: true })
  try {
    for await (const { key, value, version, expiresAt, tag } of store.scan())
      yield JSON.stringify({ key: textOrBase64(key), value: textOrBase64(value), version, expiresAt, tag })
  } finally {
    await store.close()
  }
}

function textOrBase64(bytes: Uint8Array): string | { base64: string } {
  const text = Buffer.from(bytes).toString()
  return /[\p{Cc}\p{Cf}\ufffd]/u.test(text) ? { base64: bytes.toBase64() } : text
}

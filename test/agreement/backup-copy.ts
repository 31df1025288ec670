import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type BackupEvent, backup, type Database, listBackup, restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { indexesOf, openStore } from '@caskade/engine'
import { createTestCluster } from '@caskade/server/testing'
import { recordsOfServer, recordsOfStore } from '../support/stored-records.js'
import { type BucketContents, expectRestoredBuckets } from './bucket-contents.js'
import { type Contents, contentsOf, expectSame, shown } from './contents.js'
import { compareIndexes } from './index-checks.js'
import { unexpired } from './model.js'
import { until } from './until.js'

/** A continuous backup in a folder of `directory`, and its restores. */
export class BackupCopy {
  restores = 0
  readonly #target: string
  readonly #restored: string
  readonly #note: (line: string) => void
  #runner: { stop: AbortController; ended: Promise<void> } | undefined
  #restorableMs = 0
  #multiMasterMs = 0
  #failure: unknown

  constructor(directory: string, note: (line: string) => void) {
    this.#target = join(directory, 'target')
    this.#restored = join(directory, 'restored')
    this.#note = note
  }

  /** Does nothing if a runner runs. */
  start(database: Database, baseEveryMs: number): void {
    if (this.#runner !== undefined) return
    const stop = new AbortController()
    const onEvent = (event: BackupEvent) => {
      if (event.type !== 'restorable') return this.#note(`runner: ${'error' in event ? event.error : shown(event)}`)
      this.#restorableMs = event.at.getTime()
      this.#multiMasterMs = event.multiMasterAt?.getTime() ?? 0
    }
    const options = { encryption: false, pieceEveryMs: 100, baseEveryMs, onEvent, signal: stop.signal }
    const ended = backup(database, this.#target, options).catch((error: unknown) => {
      this.#failure = error
    })
    this.#runner = { stop, ended }
  }

  async stop(): Promise<void> {
    this.#runner?.stop.abort()
    await this.#runner?.ended
    this.#runner = undefined
  }

  /** Returns a moment from `ms` on of which the runner says that it can be restored. */
  async reach(ms: number): Promise<number> {
    await until(`the backup has reached ${ms}`, () => this.#failure !== undefined || this.#restorableMs >= ms)
    if (this.#failure !== undefined) throw this.#failure
    return this.#restorableMs
  }

  async isOffered(ms: number): Promise<boolean> {
    return (await listBackup(this.#target)).spans.some(({ from, to }) => from.getTime() <= ms && ms <= to.getTime())
  }

  async compare(what: string, ms: number, expected: Contents, { withIndexes = false } = {}): Promise<void> {
    this.restores++
    rmSync(this.#restored, { recursive: true, force: true })
    await restore(this.#target, this.#restored, { at: new Date(ms) })
    await using store = await openStore(this.#restored, { readOnly: true, clock: Date.now })
    expectSame(`a restore to ${ms} differs from ${what}`, contentsOf(recordsOfStore(store)), unexpired(expected))
    if (withIndexes) await compareIndexes('a restore', indexesOf(store), expected)
  }

  /** Waits until the runner says that it has all multi-master writes so far, which must then be true. */
  async compareBuckets(expected: BucketContents): Promise<void> {
    const nowMs = Date.now()
    await until(
      'the backup has all multi-master writes',
      () => this.#failure !== undefined || this.#multiMasterMs > nowMs,
    )
    if (this.#failure !== undefined) throw this.#failure
    this.restores++
    await expectRestoredBuckets(this.#target, expected)
  }

  /** The newest moment, into a server that is empty. */
  async restoreInto(database: Database): Promise<void> {
    this.restores++
    await restore(this.#target, database)
  }

  /** Of the newest moment. A server gives the records new versions. */
  async compareInServer(nodes: number, expected: Contents): Promise<void> {
    this.restores++
    await using cluster = await createTestCluster({ nodes, partitions: 2, config: { requestTimeoutMs: 60_000 } })
    await using client = await connect(`caskade://${cluster.host}:${cluster.port}`, {}, { timeoutMs: 60_000 })
    await restore(this.#target, client)
    const bare = (contents: Contents) =>
      new Map(Array.from(contents, ([key, record]) => [key, { ...record, version: 0 }]))
    expectSame(
      'a restore to a server differs from the records',
      bare(contentsOf(await recordsOfServer(client))),
      bare(expected),
    )
  }
}

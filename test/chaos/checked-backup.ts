import { deepStrictEqual } from 'node:assert'
import { join } from 'node:path'
import { type BackupEvent, backup, restore } from '@caskade/backup'
import { type Client, connect } from '@caskade/client'
import { openStore } from '@caskade/engine'
import { type BucketContents, expectRestoredBuckets } from '../agreement/bucket-contents.js'
import { recordsOfServer, recordsOfStore, type StoredRecords } from '../support/stored-records.js'
import { urlOf } from './indexed-records.js'
import type { NodeProcesses } from './node-processes.js'

/**
 * A continuous backup that runs during the faults. Its restore must equal the cluster. For faults during a base and a
 * restore, see test/agreement/backup-faults.cluster.test.ts.
 */
export class CheckedBackup {
  readonly #nodes: NodeProcesses
  readonly #client: Client
  readonly #target: string
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  readonly #gaps: string[] = []
  #restorableMs = 0
  #failure = 'no failure'

  private constructor(nodes: NodeProcesses, client: Client, target: string) {
    this.#nodes = nodes
    this.#client = client
    this.#target = target
    const onEvent = (event: BackupEvent) => {
      if (event.type === 'restorable') this.#restorableMs = Math.min(+event.at, +(event.multiMasterAt ?? event.at))
      if (event.type === 'gap') this.#gaps.push(event.reason)
      if (event.type === 'failure') this.#failure = event.error.message
    }
    const options = { encryption: false, jobs: 1, pieceEveryMs: 1000, onEvent, signal: this.#stop.signal }
    this.#ended = backup(client, target, options).finally(() => client.close())
    this.#ended.catch((error: Error) => onEvent({ type: 'failure', error }))
  }

  /** Resolves when the base is complete, so all later writes reach the backup through the change stream. */
  static async start(nodes: NodeProcesses, directory: string): Promise<CheckedBackup> {
    const started = new CheckedBackup(nodes, await connect(urlOf(nodes.members)), join(directory, 'backup'))
    await started.#catchUp()
    return started
  }

  #catchUp(): Promise<void> {
    const nowMs = Date.now()
    const unmetReason = async () => (this.#restorableMs > nowMs ? undefined : this.#failure)
    return this.#nodes.until('the backup is behind', unmetReason, 120_000)
  }

  /**
   * Call it when all writes have ended, with the multi-master keys, if any. Throws if the backup has a gap or differs.
   * Returns the number of records.
   */
  async check(buckets: BucketContents = new Map()): Promise<number> {
    await this.#catchUp()
    const expected = await recordsOfServer(this.#client)
    await this.stop()
    deepStrictEqual(this.#gaps, [], `the backup has gaps: ${this.#gaps}`)
    const directory = `${this.#target}.restored`
    await restore(this.#target, directory, { buckets: false, jobs: 1 })
    await using store = await openStore(directory)
    const restored = recordsOfStore(store)
    const differing = [...new Set([...expected.keys(), ...restored.keys()])].filter(
      (key) => contentOf(expected, key) !== contentOf(restored, key),
    )
    if (differing.length > 0) throw new Error(`${differing.length} restored records differ, first ${differing[0]}`)
    if (buckets.size > 0) await expectRestoredBuckets(this.#target, buckets)
    return expected.size + buckets.size
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#ended
  }
}

/** Without the version, which records from before the history lack. */
const contentOf = (records: StoredRecords, key: string): string | undefined =>
  records.has(key) ? JSON.stringify({ ...records.get(key), version: 0 }) : undefined

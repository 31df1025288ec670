import { readdir, statfs } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { listedFraction } from '@caskade/backup/internal'
import { presentMembers } from '@caskade/cluster/internal'
import {
  type AbortOptions,
  CaskadeError,
  cursorOf,
  destroyStore,
  type EncryptionOptions,
  type Entry,
  type HistoryChange,
  type HistoryPage,
  LockedError,
  openStore,
  type Store,
  wallMsOf,
} from '@caskade/engine'
import { copyCatalog, copyTime, hasTemporaryHistory } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import { admitCopies } from '../routing/database/collection-gate.js'
import { asRequestError } from '../routing/database/node-env.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { Router } from '../routing/router.js'
import { spaceProblem } from './copy-space-policy.js'
import { rawPage } from './raw-listing.js'
import { storeCatalog } from './stored-catalog.js'

/** Approximate number of bytes that are fetched from the cluster and then ingested as SSTables in one batch. */
const ingestBytes = 16 << 20
/**
 * A backup must wait until the clock reaches the newest commit timestamp, which can be in the future after a power
 * loss. If that timestamp is further ahead than this, the backup fails instead.
 */
const clockLeadMsMax = 12_000
const workSuffix = '.copying'

const codeOf = (error: unknown): unknown => (error as { code?: unknown }).code

export interface CheckpointOptions extends AbortOptions {
  /** Tells which records of the strong store to leave out. */
  readonly omits?: ((key: Uint8Array) => boolean) | undefined
}

/**
 * Writes a point-in-time checkpoint of all strong partitions of a cluster. `Backups` uses it in place of the local
 * store, which may hold only some partitions.
 *
 * It copies the cluster's records into a temporary store and replays the change history on top, switching the history
 * on for the duration if necessary. If the cluster's protocol version predates the history, the local replicas are
 * backed up instead.
 */
export class ClusterCheckpoint {
  readonly #router: Router
  readonly #localMember: LocalMember
  readonly #encryption: EncryptionOptions | undefined
  #needsHistory = false

  constructor(router: Router, localMember: LocalMember, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#router = router
    this.#localMember = localMember
    localMember.peers.handlers.set('backup-needs-history', () => this.#needsHistory)
  }

  /** Writes a checkpoint to `path`, like `Store.checkpoint`, to which it delegates if this is the only node and nothing is omitted. */
  async checkpoint(path: string, options: CheckpointOptions): Promise<void> {
    const { store, route } = this.#router
    if (route.epoch === undefined)
      throw new RequestError('CASKADE_UNAVAILABLE', 'this node is joining its cluster: try again, or ask another one')
    if (
      route.epoch === 0 ||
      (presentMembers(this.#localMember.node.topology!).size === 1 && options.omits === undefined)
    ) {
      await storeCatalog(this.#router)
      return store.checkpoint(path, options)
    }
    await this.#withHistory(() => this.#checkpointCluster(path, options))
  }

  /**
   * Runs `copy` with the change history (change log) enabled. If a backup enabled the history rather than a user, it is
   * disabled again afterwards, unless another node's backup still needs it.
   */
  async #withHistory(copy: () => Promise<void>): Promise<void> {
    const { env } = this.#router
    const set = async (isOn: boolean) => env.cluster!.history.set(isOn && {}, true).catch(asRequestError)
    this.#needsHistory = true
    try {
      await set(true)
      await copy().catch(async (error: unknown) => {
        // Retry once: another node may have finished its backup and switched history off just as this backup began.
        if (codeOf(error) !== 'CASKADE_HISTORY_OFF' && codeOf(error) !== 'CASKADE_TOO_OLD') throw error
        await set(true)
        await copy()
      })
    } finally {
      this.#needsHistory = false
      const isNeeded = async () =>
        (await this.#localMember.peers.callOthers({ about: 'backup-needs-history' })).includes(true)
      // Disable the change history that was enabled for backups. Errors are ignored, because the next backup tries
      // again.
      if (hasTemporaryHistory(env.catalog) && !(await isNeeded())) await set(false).catch(() => {})
    }
  }

  async #checkpointCluster(path: string, options: CheckpointOptions): Promise<void> {
    await removeLeftovers(dirname(path))
    const workDirectory = join(dirname(path), `.${basename(path)}${workSuffix}`)
    try {
      const { clock } = this.#router.store
      await using store = await openStore(workDirectory, {
        clock: () => this.#localMember.clock() - clock.offsetMs,
        memtableBytes: 16 << 20,
        encryption: this.#encryption,
      })
      copyTime(clock, store)
      await this.#fill(store, options)
      await store.flush(options)
      const { catalog } = this.#router.env
      await copyCatalog('cluster', hasTemporaryHistory(catalog) ? { ...catalog!, history: undefined } : catalog, store)
      await store.checkpoint(path, options)
    } finally {
      await destroyStore(workDirectory).catch(() => {})
    }
  }

  /**
   * Fills `store` with a consistent copy of the cluster's records.
   *
   * A paged scan of the cluster is not a snapshot, so it is interleaved with replaying the change history. Each page of
   * records reflects all changes read before that page, and all later changes are applied after it. The copy is
   * therefore consistent as of any time at or after the newest scanned version.
   */
  async #fill(store: Store, { signal, omits }: CheckpointOptions): Promise<void> {
    const { history } = this.#router
    const isStrong = ({ key }: Pick<Entry, 'key'>): boolean => omits?.(key) !== true
    const endOf = ({ id, end }: HistoryPage) => cursorOf(id, end)
    let since = endOf(await history.read({ signal }))
    /** The last key copied, or `undefined` once the scan of the cluster is complete. */
    let after: Uint8Array | undefined = new Uint8Array()
    while (after !== undefined) {
      const records: Entry[] = []
      for (let bytes = 0; bytes < ingestBytes && after !== undefined;) {
        signal?.throwIfAborted()
        const page = await rawPage(this.#router, after, false)
        for (const entry of page.entries.filter(isStrong)) {
          bytes += entry.key.length + entry.value.length + 100
          records.push(entry)
        }
        after = page.last
      }
      const ingested = records.map(({ key, value, tag, expiresAt, version }) => ({
        key,
        value,
        tag,
        expiresAt,
        version,
      }))
      admitCopies({ store, localMember: undefined }, ingested)
      if (ingested.length > 0) await store.ingest(ingested, { signal })
      if (after !== undefined) await this.#checkSpace(store, after)
      const { latest } = await history.read({ signal })
      for (let isCaughtUp = false; !isCaughtUp;) {
        const page = await history.read({ since, limit: 10_000, signal })
        // After the scan's last page (`after` is `undefined`), apply changes only up to the commit time `latest`, which
        // is the backup's point in time. Before that, every change can be applied.
        for (const change of page.changes.filter((each) => each.type !== 'put' || isStrong(each)))
          if (after !== undefined || change.time <= latest) applyChange(store, change, after)
        await store.backpressure()
        since = endOf(page)
        isCaughtUp = page.end.time > latest || (page.end.time === latest && page.isNewest)
        if (!isCaughtUp) this.#checkClock(latest, page)
      }
    }
  }

  /**
   * Fails early if the backup is not expected to fit on this node's disk. A large cluster can hold more than one disk
   * does, and a full disk would make this node reject writes.
   */
  async #checkSpace(copy: Store, listedUpTo: Uint8Array): Promise<void> {
    const fraction = await listedFraction(this.#router.store, this.#router.runtime, listedUpTo)
    const { bavail, bsize } = await statfs(copy.directory)
    const problem = spaceProblem(copy.approximateSize({}), fraction, bavail * bsize)
    if (problem !== undefined) throw new CaskadeError('CASKADE_DISK_FULL', problem)
  }

  /**
   * Throws if the commit time `latest` is so far in the future that the backup cannot wait for it. The change history
   * shows a commit only once the nodes' clocks have reached its timestamp.
   */
  #checkClock(latest: number, { end, isNewest }: HistoryPage): void {
    const clockMs = Math.min(this.#localMember.clock(), isNewest ? wallMsOf(end.time) : Number.POSITIVE_INFINITY)
    if (wallMsOf(latest) - clockMs <= clockLeadMsMax) return
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      `no consistent backup can be made before ${new Date(wallMsOf(latest)).toISOString()}, because a wrong ` +
        'clock has given writes timestamps up to that time. ' +
        'Until then, use "caskade export" to copy the records',
    )
  }
}

/**
 * Applies one change from the history to the backup's store. Puts and deletions of keys after `listedUpTo` are skipped,
 * because the scan of the cluster has yet to copy those keys.
 */
function applyChange(store: Store, change: HistoryChange, listedUpTo: Uint8Array | undefined): void {
  const { type, key, value, tag, expiresAt, version } = change
  if (type === 'reset')
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      'the backup may be inconsistent, because the cluster reported a possible loss of writes while it ran: ' +
        'run it again',
    )
  if (type === 'put') admitCopies({ store, localMember: undefined }, [change])
  if (type === 'deleteRange') store.deleteRangeSync({ gte: key, ...(value.length > 0 && { lt: value }) })
  else if (listedUpTo !== undefined && Buffer.compare(key, listedUpTo) > 0) return
  else if (type === 'put') store.putSync(key, value, { tag, expiresAt, version })
  else store.deleteSync(key)
}

/** Removes the temporary stores that crashed backups left in `directory`. */
async function removeLeftovers(directory: string): Promise<void> {
  for (const name of await readdir(directory).catch(() => []))
    if (name.startsWith('.') && name.endsWith(workSuffix))
      await destroyStore(join(directory, name)).catch((error: unknown) => {
        if (!(error instanceof LockedError)) throw error
      })
}

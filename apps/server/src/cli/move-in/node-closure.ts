import { randomBytes } from 'node:crypto'
import { type LoadingStatus, loadingStatusIn } from '@caskade/backup/internal'
import type { CatalogLoading } from '@caskade/engine'
import { CliError, exitCode } from '../exit-code.js'
import type { RedisConnection } from '../files/redis-connection.js'

/**
 * Closes the database to the writes of other clients for one run of `import --follow`, and opens it again. See
 * docs/internals/backup-formats.md#closing-the-destination.
 */
export class NodeClosure {
  readonly #id = randomBytes(6).toString('hex')
  /** `undefined` if the nodes cannot be closed, because they are of an earlier release. */
  #status: LoadingStatus | undefined
  #hasClosed = false

  /** Whether this or an earlier run had closed the database at the last `examine`. */
  get isClosed(): boolean {
    return this.#status?.loading !== undefined
  }

  /** Whether all keys of the database come from an import. */
  get ownsKeys(): boolean {
    return this.#status?.loading?.isChecked === true
  }

  /** Call it first in each attempt. Throws if the database is closed for another reason, or another run has taken over. */
  async examine(node: RedisConnection): Promise<void> {
    this.#status = await loadingStatusIn(node.call('CASKADE.LOADING', 'STATUS'))
    const { loading, reason } = this.#status ?? {}
    if (reason !== undefined && loading?.kind !== 'import') throw new CliError(exitCode.failed, reason)
    if (this.#hasClosed && loading?.id !== this.#id)
      throw new CliError(exitCode.failed, 'another import has taken over the database, or has finished this one')
  }

  /** Fails if the nodes cannot be closed, and unless `isOwn`, if the database has keys by then. */
  async close(node: RedisConnection, isOwn: boolean): Promise<void> {
    if (this.#status === undefined)
      throw new CliError(
        exitCode.failed,
        'nodes of release 0.6.0 cannot keep other writers out: upgrade them, and run "caskade upgrade finish"',
      )
    const mark: CatalogLoading = { kind: 'import', id: this.#id, isChecked: isOwn }
    await node.call('CASKADE.LOADING', 'BEGIN', JSON.stringify(mark), this.#status.loading?.id ?? '')
    this.#hasClosed = true
    await this.join(node)
  }

  /** Lets another connection of this run write. */
  async join(node: RedisConnection): Promise<void> {
    if (this.#hasClosed) await node.call('CASKADE.LOADING', 'JOIN', this.#id)
  }

  async open(node: RedisConnection): Promise<void> {
    if (!this.#hasClosed) return
    this.#hasClosed = false
    await node.call('CASKADE.LOADING', 'END', this.#id, '{}')
  }
}

import type { ClusterHistory } from '@caskade/cluster'
import {
  CaskadeError,
  type Catalog,
  type HistoryPage,
  type HistoryRequest,
  type HistorySettings,
  type HistoryStatus,
  historyOf,
  type Store,
  type StoreHistory,
  wallMsOf,
} from '@caskade/engine'
import { needsStrong } from '../keyspace/bucket-table.js'
import { RequestError, type RequestErrorCode } from '../keyspace/request-error.js'
import type { Partitions } from './partitions.js'

/** These are the client's matter, and no failure of the node. */
const requestCodes: ReadonlySet<string> = new Set<RequestErrorCode>([
  'CASKADE_BAD_CURSOR',
  'CASKADE_HISTORY_OFF',
  'CASKADE_TOO_OLD',
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNCERTAIN',
  'CASKADE_UPGRADE_NEEDED',
  'CASKADE_WRONG_STORE',
])

export interface HistoryFigures extends HistorySettings {
  /** The span that is really kept. */
  readonly keptMs: number
  /** At this node. */
  readonly bytes: number
  readonly readers: number
}

function asRequestError(error: unknown): never {
  if (error instanceof CaskadeError && error.code === 'CASKADE_CLOSED')
    throw new RequestError('CASKADE_UNAVAILABLE', 'this node is stopping: ask another one')
  if (error instanceof CaskadeError && requestCodes.has(error.code))
    throw new RequestError(error.code as RequestErrorCode, error.message)
  throw error instanceof RangeError ? new RequestError('CASKADE_BAD_REQUEST', error.message) : error
}

/** The history for all ports: that of the store while the node is alone, then that of the cluster. */
export class NodeHistory implements StoreHistory {
  readonly #store: Store
  readonly #partitions: Partitions | undefined

  constructor(store: Store, partitions: Partitions | undefined) {
    this.#store = store
    this.#partitions = partitions
  }

  /** `undefined`: the node is alone. */
  get #cluster(): ClusterHistory | undefined {
    if (this.#partitions?.areShared !== true) return undefined
    const { history, strong } = this.#partitions.node
    if (history !== undefined && strong !== undefined) return history
    throw new RequestError('CASKADE_UNAVAILABLE', 'this node is becoming a member of a cluster: try again')
  }

  get #history(): StoreHistory {
    return this.#cluster ?? historyOf(this.#store)
  }

  /** `undefined`: no feature has ever been switched on. */
  get catalog(): Catalog | undefined {
    const topology = this.#partitions?.node.topology
    return (topology === undefined ? this.#store : topology).catalog?.value
  }

  /** In a cluster, `edit` is called again if another change came first. Refuses a Bitcask store. */
  async changeCatalog(edit: (catalog: Catalog) => Catalog): Promise<void> {
    const changed = this.#cluster?.changeCatalog(edit) ?? this.#store.catalog?.change(edit) ?? this.#history.set({})
    await changed.catch(asRequestError)
  }

  /** See `ClusterHistory.confirmCatalog`. A node alone has nobody to wait for. */
  async confirmCatalog(): Promise<number> {
    return this.#cluster?.confirmCatalog().catch(asRequestError) ?? this.#store.catalog?.latest ?? 0
  }

  /** For metrics and the page. It asks no other node. `undefined`: history is off. */
  figures(nowMs: number): HistoryFigures | undefined {
    const history = this.catalog?.history
    if (!history?.since) return undefined
    const { bytes, readers } = (this.#partitions?.node.history ?? this.#store.catalog)!.figures
    const { keepMs, bytesMax, since } = history
    return { keepMs, bytesMax, keptMs: Math.max(0, nowMs - wallMsOf(since)), bytes, readers }
  }

  async set(settings: Partial<HistorySettings> | false): Promise<void> {
    await this.#history.set(settings).catch(asRequestError)
  }

  async status(): Promise<HistoryStatus> {
    return this.#history.status().catch(asRequestError)
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const bucket = request.prefix && this.#partitions?.buckets?.multiMasterOf(request.prefix)
    if (bucket !== undefined)
      throw new RequestError('CASKADE_WRONG_BUCKET_KIND', needsStrong('a change stream', bucket))
    return this.#history.read(request).catch(asRequestError)
  }
}

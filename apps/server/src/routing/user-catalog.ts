import { setTimeout as sleep } from 'node:timers/promises'
import type { Catalog, CatalogUser } from '@caskade/engine'
import { RequestError } from '../keyspace/request-error.js'
import type { Partitions } from './partitions.js'
import type { Router } from './router.js'

const usersMax = 1000
/** As JSON. It leaves room for the rest of a cluster's catalog. */
const usersBytesMax = 768 << 10
/** So long a change waits for a node that is considered alive and does not confirm it. */
const spreadMs = 15_000

export const sharedSecretProblem =
  'a cluster with users needs a secret that its clients do not know, or they could join it as nodes: ' +
  'start all nodes with --cluster-secret-file, and without --peer-tls optional'

const whileJoining: CatalogUser = {
  name: 'default',
  id: '',
  isOn: true,
  passwords: [],
  selectors: [{ keys: [], channels: [], commands: ['+@connection', '-@admin', '+info', '+config|get', '+cluster'] }],
}

export type Edit = (users: readonly CatalogUser[]) => readonly CatalogUser[]

/** Where the users are kept: in the catalog of the store while the node is alone, then in that of the cluster. */
export class UserCatalog {
  readonly #router: Router
  readonly #hasOwnSecret: boolean
  readonly #onChange: (users: readonly CatalogUser[]) => void

  /** `hasOwnSecret`: no client can join as a node with its password. `onChange` may also be called without a change. */
  constructor(router: Router, hasOwnSecret: boolean, onChange: (users: readonly CatalogUser[]) => void) {
    this.#router = router
    this.#hasOwnSecret = hasOwnSecret
    this.#onChange = onChange
    const { partitions } = router
    if (partitions === undefined) return
    partitions.onCatalog = (catalog) => onChange(catalog?.users ?? [])
    // A cluster with another kind of secret has no users.
    if (hasOwnSecret) partitions.onJoining = () => void this.#join(partitions)
  }

  /** Commands would wait until the node has joined, and then run with rights that the cluster may not give. */
  async #join(partitions: Partitions): Promise<void> {
    this.#onChange([whileJoining])
    while (partitions.areShared && partitions.node.topology === undefined && !partitions.isClosed)
      await sleep(100, undefined, { ref: false })
    if (!partitions.areShared) this.#onChange(this.users)
  }

  get users(): readonly CatalogUser[] {
    const { partitions, store } = this.#router
    const { topology } = partitions?.node ?? {}
    return (topology === undefined ? (store.bareCatalog ?? store.catalog) : topology.catalog)?.value?.users ?? []
  }

  get #admitsClientsAsNodes(): boolean {
    return this.#router.partitions?.areShared === true && !this.#hasOwnSecret
  }

  /** There are users, and whoever knows the password can get past their rights as a node. */
  get isExposed(): boolean {
    return this.users.length > 0 && this.#admitsClientsAsNodes
  }

  /** Resolves when the result is on disk, and in force at all living nodes. `edit` is called several times. */
  async change(edit: Edit): Promise<void> {
    const { history, store, partitions } = this.#router
    const isShared = partitions?.areShared === true
    // Before the first catalog is written, which earlier releases cannot read.
    const tried = this.#checked(edit, this.users)
    if (tried.length === 0 && this.users.length === 0 && !isShared) return
    // Always a change: the copy of this node may be behind, so it decides nothing.
    const editCatalog = (catalog: Catalog): Catalog => ({
      ...catalog,
      users: this.#checked(edit, catalog.users ?? []),
      userChanges: (catalog.userChanges ?? 0) + 1,
    })
    const changed =
      (isShared ? undefined : store.bareCatalog?.change(editCatalog)) ?? history.changeCatalog(editCatalog)
    if (!isShared) this.#onChange(this.users)
    await changed
    if (partitions?.areShared === true) await this.#spread()
  }

  #checked(edit: Edit, before: readonly CatalogUser[]): readonly CatalogUser[] {
    const users = edit(before)
    const refusal = (message: string) => new RequestError('CASKADE_BAD_REQUEST', message)
    if (users.length > before.length && this.#admitsClientsAsNodes) throw refusal(sharedSecretProblem)
    if (users.filter(({ name }) => name !== 'default').length > usersMax)
      throw refusal(`there are at most ${usersMax} users besides default: delete one first`)
    if (Buffer.byteLength(JSON.stringify(users)) > usersBytesMax)
      throw refusal(`the rules of all users take at most ${usersBytesMax} bytes: use fewer or shorter patterns`)
    return users
  }

  async #spread(): Promise<void> {
    const partitions = this.#router.partitions!
    const { revision } = partitions.node.topology!.catalog!
    const confirmed = new Set<number>()
    const missing = () => partitions.livingOthers.filter((node) => !confirmed.has(node))
    const ask = async (node: number) => {
      const known = await partitions.askNode<number>(node, { about: 'catalog-revision' })
      if (known !== undefined && known >= revision) confirmed.add(node)
    }
    for (const deadlineMs = performance.now() + spreadMs; ; await sleep(10)) {
      await Promise.all(missing().map(ask))
      if (missing().length === 0 && !partitions.isClosed) return
      if (performance.now() > deadlineMs || partitions.isClosed)
        throw new RequestError(
          'CASKADE_UNCERTAIN',
          'the change is stored, but not all living nodes have confirmed it: repeat it to be sure',
        )
    }
  }
}

import type { Catalog, CatalogUser } from '@caskade/engine'
import { RequestError } from '../keyspace/request-error.js'
import { asRequestError } from './node-env.js'
import type { Partitions } from './partitions.js'
import type { Router } from './router.js'

const usersMax = 1000
/** As JSON. It leaves room for the rest of a cluster's catalog. */
const usersBytesMax = 768 << 10

export const sharedSecretProblem =
  'a cluster with users needs a secret that its clients do not know, or they could join it as nodes: ' +
  'start all nodes with --cluster-secret-file, and without --peer-tls optional'

const defaultUserWhileJoining: CatalogUser = {
  name: 'default',
  id: '',
  isOn: true,
  passwords: [],
  selectors: [{ keys: [], channels: [], commands: ['+@connection', '-@admin', '+info', '+config|get', '+cluster'] }],
}

export type UsersEdit = (users: readonly CatalogUser[]) => readonly CatalogUser[]

/** The users in the catalog. */
export class UserCatalog {
  readonly #router: Router
  readonly #hasOwnSecret: boolean
  readonly #onChange: (users: readonly CatalogUser[]) => void

  /** `hasOwnSecret`: no client can join as a node with its password. `onChange` may also be called without a change. */
  constructor(router: Router, hasOwnSecret: boolean, onChange: (users: readonly CatalogUser[]) => void) {
    this.#router = router
    this.#hasOwnSecret = hasOwnSecret
    this.#onChange = onChange
    const { env, partitions } = router
    env.onChange((catalog) => onChange(catalog?.users ?? []))
    // A cluster with another kind of secret has no users.
    if (partitions !== undefined && hasOwnSecret) partitions.onJoining = () => void this.#join(partitions)
  }

  /** Commands would wait until the node has joined, and then run with rights that the cluster may not give. */
  async #join(partitions: Partitions): Promise<void> {
    this.#onChange([defaultUserWhileJoining])
    while (partitions.isClustered && partitions.node.topology === undefined && !partitions.isClosed)
      await partitions.runtime.sleep(100)
    if (!partitions.isClustered) this.#onChange(this.users)
  }

  get users(): readonly CatalogUser[] {
    return this.#router.env.catalog?.users ?? []
  }

  get #admitsClientsAsNodes(): boolean {
    return this.#router.partitions?.isClustered === true && !this.#hasOwnSecret
  }

  /** There are users, and whoever knows the password can get past their rights as a node. */
  get isExposed(): boolean {
    return this.users.length > 0 && this.#admitsClientsAsNodes
  }

  /** Resolves when the result is on disk, and in force at all living nodes. `edit` is called several times. */
  async change(edit: UsersEdit): Promise<void> {
    const { env, partitions } = this.#router
    const isClustered = partitions?.isClustered === true
    // Before the first catalog is written, which earlier releases cannot read.
    const preview = this.#checked(edit, this.users)
    if (preview.length === 0 && this.users.length === 0 && !isClustered) return
    // Always a change: the copy of this node may be behind, so it decides nothing.
    const editCatalog = (catalog: Catalog): Catalog => ({
      ...catalog,
      users: this.#checked(edit, catalog.users ?? []),
      userChanges: (catalog.userChanges ?? 0) + 1,
    })
    await env.change(editCatalog, true).then(env.spread).catch(asRequestError)
  }

  #checked(edit: UsersEdit, before: readonly CatalogUser[]): readonly CatalogUser[] {
    const users = edit(before)
    const refusal = (message: string) => new RequestError('CASKADE_BAD_REQUEST', message)
    if (users.length > before.length && this.#admitsClientsAsNodes) throw refusal(sharedSecretProblem)
    if (users.filter(({ name }) => name !== 'default').length > usersMax)
      throw refusal(`there are at most ${usersMax} users besides default: delete one first`)
    if (Buffer.byteLength(JSON.stringify(users)) > usersBytesMax)
      throw refusal(`the rules of all users take at most ${usersBytesMax} bytes: use fewer or shorter patterns`)
    return users
  }
}

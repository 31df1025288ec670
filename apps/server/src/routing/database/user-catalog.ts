import type { Catalog, CatalogUser } from '@caskade/engine'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { NodeEnv } from './node-env.js'
import { asRequestError } from './node-env.js'

const usersMax = 1000
/**
 * Maximum size of all ACL users as JSON. It leaves space for the cluster's other database-wide settings, which are
 * stored with them in the catalog.
 */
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

interface UserCatalogDeps {
  readonly env: NodeEnv
  readonly localMember: LocalMember | undefined
}

/**
 * Reads and changes the ACL users in the catalog (the database-wide settings), on behalf of `Users`. It enforces the
 * limits on their number and size, and refuses to add users to a cluster that has no separate cluster secret.
 */
export class UserCatalog {
  readonly #deps: UserCatalogDeps
  readonly #hasOwnSecret: boolean
  readonly #onChange: (users: readonly CatalogUser[]) => void

  /**
   * `hasOwnSecret` says that nodes authenticate with a separate cluster secret, so that the client password is not
   * enough to join. `onChange` may be called even if the users have not changed.
   */
  constructor(deps: UserCatalogDeps, hasOwnSecret: boolean, onChange: (users: readonly CatalogUser[]) => void) {
    this.#deps = deps
    this.#hasOwnSecret = hasOwnSecret
    this.#onChange = onChange
    const { env, localMember } = deps
    env.onChange((catalog) => onChange(catalog?.users ?? []))
    // While a node joins a cluster, it does not know the cluster's ACL users yet, so it restricts the default user.
    // That is needed only with a separate cluster secret, because a cluster without such a secret cannot have ACL
    // users.
    if (localMember !== undefined && hasOwnSecret) localMember.onJoining = () => void this.#join(localMember)
  }

  /**
   * Limits the default ACL user to connection and status commands until this joining node has received the cluster's
   * users. Otherwise a command would pass the ACL check, wait for the join, and then run although the cluster's ACL may
   * forbid it.
   */
  async #join(localMember: LocalMember): Promise<void> {
    this.#onChange([defaultUserWhileJoining])
    while (localMember.isClustered && localMember.node.topology === undefined && !localMember.isClosed)
      await localMember.runtime.sleep(100)
    if (!localMember.isClustered) this.#onChange(this.users)
  }

  get users(): readonly CatalogUser[] {
    return this.#deps.env.catalog?.users ?? []
  }

  get #admitsClientsAsNodes(): boolean {
    return this.#deps.localMember?.isClustered === true && !this.#hasOwnSecret
  }

  /**
   * Whether there are users whose permissions can be bypassed, because anyone with the client password can join as a
   * node.
   */
  get isExposed(): boolean {
    return this.users.length > 0 && this.#admitsClientsAsNodes
  }

  /**
   * Changes the users. Resolves once the change is durable and in effect on all live nodes. `edit` is called more than
   * once.
   */
  async change(edit: UsersEdit): Promise<void> {
    const { env, localMember } = this.#deps
    const isClustered = localMember?.isClustered === true
    // Do a dry run of the edit first. A real change creates the catalog (the persisted database-wide settings) if there
    // is none yet, and older releases cannot read a catalog. An invalid or empty change should not cause that.
    const preview = this.#checked(edit, this.users)
    if (preview.length === 0 && this.users.length === 0 && !isClustered) return
    // Always write a change, even if it seems to have no effect, because this node's copy of the users may be stale.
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
      throw refusal(`there can be at most ${usersMax} users besides default: delete one first`)
    if (Buffer.byteLength(JSON.stringify(users)) > usersBytesMax)
      throw refusal(
        `the ACL rules of all users together must fit in ${usersBytesMax} bytes: use fewer or shorter patterns`,
      )
    return users
  }
}

import { codeOf } from './errors.js'
import type { DatabaseSettings, Repository } from './repository.js'
import type { Source } from './source.js'
import { encodeUsers, loginsOf, usersName } from './users-format.js'

/** Interval at which unchanged users are looked for again: their object may be gone, or the permission granted. */
const recheckMs = 60_000

/** Stores the database's users whenever they have changed. `PieceWriter` calls it before it stores settings. */
export class UsersWriter {
  readonly #source: Pick<Source, 'users'>
  readonly #repository: Repository
  readonly #onForbidden: () => void
  #checked: { readonly digest: string | undefined; readonly atMs: number } | undefined
  #wasForbidden = false

  /** `onForbidden` is called when the source begins to deny its users. The backup then goes on without them. */
  constructor(source: Pick<Source, 'users'>, repository: Repository, onForbidden: () => void) {
    this.#source = source
    this.#repository = repository
    this.#onForbidden = onForbidden
  }

  /** Returns the settings with the digest of the stored users, which may have changed since `settings` were read. */
  async store(settings: DatabaseSettings): Promise<DatabaseSettings> {
    const { catalog } = settings
    if (catalog?.logins?.users === undefined) return settings
    let { logins } = catalog
    const atMs = performance.now()
    if (this.#checked?.digest === logins.users && atMs - this.#checked!.atMs < recheckMs) return settings
    const last = (await this.#repository.usersObjects()).at(-1)
    const users = last?.digest === logins.users ? undefined : await this.#read()
    if (users !== undefined) {
      logins = loginsOf({ users }, logins.hasPassword)
      if (logins.users !== undefined)
        await this.#repository.write(usersName((last?.number ?? 0) + 1, logins.users), encodeUsers(users))
    }
    this.#checked = { digest: logins.users, atMs }
    return { ...settings, catalog: { ...catalog, logins } }
  }

  async #read(): Promise<Awaited<ReturnType<Source['users']>> | undefined> {
    try {
      const users = await this.#source.users()
      this.#wasForbidden = false
      return users
    } catch (error) {
      if (codeOf(error) !== 'CASKADE_FORBIDDEN') throw error
      if (!this.#wasForbidden) this.#onForbidden()
      this.#wasForbidden = true
      return undefined
    }
  }
}

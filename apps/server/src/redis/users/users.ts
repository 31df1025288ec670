import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { CatalogUser } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { LogEvent } from '../../log/event-log.js'
import { sharedSecretProblem, UserCatalog, type UsersEdit } from '../../routing/database/user-catalog.js'
import type { Router } from '../../routing/router.js'
import { noAclChecks } from '../acl-checks.js'
import type { Commands } from '../command.js'
import { AccessLog } from './access-log.js'
import { PasswordHasher } from './password-hasher.js'
import { defaultUser, digestOf, newUser, type RuleContext, saltOf, withRules } from './rules.js'
import { User } from './user.js'

export interface UsersOptions {
  /** The password of the user `default`. Without one, clients need not log in, unless that user is disabled. */
  password?: string | undefined
  /**
   * Whether the cluster has its own secret, so that a client's password does not suffice to join as a node. Defaults to
   * false.
   */
  hasOwnSecret?: boolean
  /** Whether the user `default` is enabled and unrestricted on this node, regardless of its stored ACL rules. */
  unlocksDefault?: boolean | undefined
  log?: LogEvent
}

/** A configuration that lets clients bypass user permissions. */
export type UserRisk = 'open-default' | 'shared-secret' | 'unlocked-default'

/** Delay before a login is rejected because the hashing queue is full. */
const busyDelayMs = 100
/** One hashing thread, shared by all nodes in the process. */
const hasher = new PasswordHasher()

const newSalt = () => randomBytes(16).toString('base64url')
/** The salt for unknown user names, so that their logins take as long as those of real users. */
const unusedSalt = newSalt()
/** Compares two digests or two hashes, which have equal lengths, in constant time. */
const isEqualConstantTime = (a: string, b: string) => timingSafeEqual(Buffer.from(a), Buffer.from(b))

/**
 * Thrown when a rule needs a password hash that has not been computed yet. `Users.set` then computes the hash and
 * retries.
 */
class HashMissingError extends Error {
  readonly salt: string
  readonly digest: string

  constructor(salt: string, digest: string) {
    super()
    this.salt = salt
    this.digest = digest
  }
}

/**
 * A node's users, shared by all its ports. Owns the `User` objects and the access log, verifies logins, and applies ACL
 * changes.
 *
 * Changes are written to the catalog (the persistent metadata that all nodes share), and each node updates its `User`
 * objects from there. The user `default` always exists. See docs/operations/users.md.
 */
export class Users {
  readonly commands: Commands
  readonly runtime: Runtime
  readonly log: AccessLog
  readonly default: User
  /**
   * A user with all permissions. A script runs as this user if another node has forwarded it for a client without ACL
   * restrictions.
   */
  readonly unrestricted: User
  /**
   * Callbacks that run after each change, to close connections that are now forbidden. `locked` holds the users that
   * were disabled or deleted.
   */
  readonly listeners = new Set<(locked: ReadonlySet<User>) => void>()
  readonly #byName = new Map<string, User>()
  readonly #catalog: UserCatalog
  readonly #passwordDigest: string | undefined
  readonly #unlocksDefault: boolean
  /** The password digest for each stored hash that a login has verified, so that later logins skip scrypt. */
  readonly #verifiedDigests = new Map<string, string>()
  #adopted = '[]'

  constructor(router: Router, commands: Commands, options: UsersOptions) {
    const { password, hasOwnSecret = false, unlocksDefault = false, log } = options
    this.commands = commands
    this.runtime = router.runtime
    this.log = new AccessLog(log, router.runtime)
    this.default = new User(defaultUser, commands)
    this.unrestricted = new User(defaultUser, commands)
    this.#byName.set('default', this.default)
    this.#passwordDigest = password ? digestOf(password) : undefined
    this.#unlocksDefault = unlocksDefault
    this.#catalog = new UserCatalog(router, hasOwnSecret, (users) => this.#adopt(users))
    this.#adopt(this.#catalog.users)
    if (unlocksDefault) log?.('default-user-unlocked')
    if (this.#catalog.isExposed) log?.('users-without-secret', {}, sharedSecretProblem)
  }

  /** Whether the node has a password for `default`. */
  get hasPassword(): boolean {
    return this.#passwordDigest !== undefined
  }

  /** Whether clients must log in. If not, a client that has not logged in acts as `default`. */
  get needsLogin(): boolean {
    return this.hasPassword || !this.default.stored.isOn
  }

  /** Whether any user other than `default` exists. */
  get hasOthers(): boolean {
    return this.#byName.size > 1
  }

  /** The current security risks, which `caskade doctor` reports. */
  get risks(): UserRisk[] {
    const found = {
      'open-default': this.hasOthers && !this.needsLogin && !this.default.isRestricted,
      'shared-secret': this.#catalog.isExposed,
      'unlocked-default': this.#unlocksDefault,
    }
    return (Object.keys(found) as UserRisk[]).filter((risk) => found[risk])
  }

  takesAnyPassword(user: User): boolean {
    return user === this.default ? !this.hasPassword : user.stored.takesAnyPassword === true
  }

  named(name: string): User | undefined {
    return this.#byName.get(name)
  }

  /** All users, sorted by name. */
  get all(): User[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  #adopt(users: readonly CatalogUser[]): void {
    const text = JSON.stringify(users)
    if (text === this.#adopted) return
    this.#adopted = text
    const next = new Map([defaultUser, ...users].map((stored) => [stored.name, stored]))
    if (this.#unlocksDefault) next.set('default', defaultUser)
    const locked = new Set<User>()
    for (const user of this.#byName.values()) {
      const stored = next.get(user.name)
      // A different id means that the user was deleted and created again.
      const isKept = stored?.id === user.stored.id
      if (!isKept || (user.stored.isOn && !stored.isOn)) locked.add(user)
      if (isKept) user.update(stored)
      else {
        user.delete()
        this.#byName.delete(user.name)
      }
    }
    for (const [name, stored] of next)
      if (!this.#byName.has(name)) this.#byName.set(name, new User(stored, this.commands))
    const hashes = new Set(users.flatMap(({ passwords }) => passwords))
    for (const hash of this.#verifiedDigests.keys()) if (!hashes.has(hash)) this.#verifiedDigests.delete(hash)
    for (const listener of this.listeners) listener(locked)
  }

  // Methods that verify a login's password

  /** Returns true if the login can be accepted without computing scrypt. */
  admitsWithoutHashing(user: User, password: Uint8Array): boolean {
    const { isOn, passwords } = user.stored
    if (!isOn) return false
    if (this.takesAnyPassword(user)) return true
    const digest = digestOf(password)
    if (user === this.default) return isEqualConstantTime(digest, this.#passwordDigest!)
    return passwords.some(
      (hash) => this.#verifiedDigests.has(hash) && isEqualConstantTime(this.#verifiedDigests.get(hash)!, digest),
    )
  }

  /**
   * Verifies a password with scrypt, for a name other than `default` that `admitsWithoutHashing` did not accept. `host`
   * is the client's address. Resolves to `undefined` if the login is rejected.
   * @throws RequestError if too many logins are queued
   */
  async logIn(name: string, password: Uint8Array, host: string): Promise<User | undefined> {
    const user = this.named(name)
    const digest = digestOf(password)
    const queueKey = `${host} ${user?.name ?? ''}`
    const salts = new Set(user?.stored.passwords.map(saltOf))
    for (const salt of salts.size === 0 ? [unusedSalt] : salts) {
      if (hasher.isFull(queueKey, salt, digest)) {
        await this.runtime.sleep(busyDelayMs)
        throw new RequestError('CASKADE_OVERLOADED', 'too many logins are waiting for their password check: try again')
      }
      const hash = await hasher.hash(queueKey, salt, digest)
      // Compare with the user's current state, which may have changed during hashing.
      if (user?.stored.isOn !== true || !user.stored.passwords.some((each) => isEqualConstantTime(each, hash))) continue
      this.#verifiedDigests.set(hash, digest)
      return user
    }
    return undefined
  }

  // Methods that create, change and delete users

  /**
   * Applies an edit to the stored users on behalf of the user `by`. An edit may wait for password hashes and for other
   * edits, so that user's permission is checked again when it is applied.
   */
  #change(by: User, command: string, edit: UsersEdit): Promise<void> {
    return this.#catalog.change((users) => {
      if (by.denial(this.commands.named(command)!, noAclChecks) === undefined) return edit(users)
      throw new RequestError('CASKADE_FORBIDDEN', `the user ${by.name} has lost the permission to manage users`)
    })
  }

  /**
   * Creates the user if it does not exist, and applies all rules or none. Throws a `RangeError` for an invalid name or
   * rule.
   */
  async set(by: User, name: string, rules: readonly string[]): Promise<void> {
    const hashes = new Map<string, string>()
    const context: RuleContext = {
      commands: this.commands,
      hasPassword: this.hasPassword,
      newSalt: newSalt(),
      hashOf(salt, digest) {
        if (hashes.has(salt + digest)) return hashes.get(salt + digest)!
        throw new HashMissingError(salt, digest)
      },
    }
    const created = name === 'default' ? defaultUser : newUser(name, randomBytes(6).toString('base64url'))
    const edit = (users: readonly CatalogUser[]) => [
      ...users.filter((user) => user.name !== name),
      withRules(users.find((user) => user.name === name) ?? created, rules, context),
    ]
    for (;;) {
      try {
        await this.#change(by, 'acl|setuser', edit)
        return this.log.userChanged(by.name, 'set', name)
      } catch (error) {
        if (!(error instanceof HashMissingError)) throw error
        hashes.set(error.salt + error.digest, await hasher.hash('changes', error.salt, error.digest))
      }
    }
  }

  /** Deletes the named users, and resolves to the number of users that existed. */
  async delete(by: User, names: readonly string[]): Promise<number> {
    if (names.includes('default')) throw new RangeError("The 'default' user cannot be removed")
    const named = new Set(names)
    let deleted: string[] = []
    await this.#change(by, 'acl|deluser', (users) => {
      deleted = users.map(({ name }) => name).filter((name) => named.has(name))
      return users.filter(({ name }) => !named.has(name))
    })
    for (const name of deleted) this.log.userChanged(by.name, 'deleted', name)
    return deleted.length
  }
}

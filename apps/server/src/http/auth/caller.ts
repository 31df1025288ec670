import type { ServerResponse } from 'node:http'
import type { RecordOperation } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type AclCheck, allKeys, keyPermission, noAclChecks } from '../../redis/acl-checks.js'
import type { Origin } from '../../redis/users/access-log.js'
import { describeDenial, type User } from '../../redis/users/user.js'
import type { Users } from '../../redis/users/users.js'
import type { RequestHead } from '../input/request-head.js'

/** The Redis command and key permission that each operation type requires. */
const operationPermissions = {
  get: ['get', keyPermission.read],
  check: ['exists', keyPermission.any],
  put: ['set', keyPermission.write],
  delete: ['del', keyPermission.write],
} as const

export function originOf({ socket }: RequestHead): Origin {
  const { remoteAddress: host = '', remotePort: port } = socket
  const address = `${host.includes(':') ? `[${host}]` : host}:${port}`
  return { context: 'http', address, describe: () => `addr=${address}` }
}

/**
 * Returns the ACL check for a key that may include a database prefix. A key that starts with a zero byte may belong to
 * another database, which ACL patterns cannot name, so it requires access to all keys.
 */
export const storedKeyCheck = (name: Uint8Array, permission: number): AclCheck =>
  name[0] === 0 ? allKeys(permission) : { kind: 'key', name, permission }

/** The authenticated user of one HTTP request. Permissions are checked in terms of the equivalent Redis commands. */
export class Caller {
  readonly user: User
  readonly #users: Users
  readonly #request: RequestHead

  constructor(users: Users, user: User, request: RequestHead) {
    this.user = user
    this.#users = users
    this.#request = request
  }

  /** Whether the user is restricted or disabled. If not, permission checks can be skipped. */
  get isLimited(): boolean {
    return this.user.isRestricted || !this.user.stored.isOn
  }

  may(command: string, aclChecks: readonly AclCheck[] = noAclChecks): boolean {
    return this.user.stored.isOn && this.user.denial(this.#users.commands.named(command)!, aclChecks) === undefined
  }

  /**
   * Checks that the user may run the command, and logs a denied permission.
   * @throws RequestError if the user is disabled or does not have the permission
   */
  check(command: string, aclChecks: readonly AclCheck[] = noAclChecks): void {
    const { user } = this
    if (!user.stored.isOn) throw new RequestError('CASKADE_FORBIDDEN', `the user ${user.name} is disabled`)
    const denial = user.denial(this.#users.commands.named(command)!, aclChecks)
    if (denial === undefined) return
    this.#users.log.refused(user.name, denial, originOf(this.#request))
    const message = `the user ${user.name} ${describeDenial(denial)}`
    throw new RequestError('CASKADE_FORBIDDEN', Buffer.from(message, 'latin1').toString())
  }

  checkOperations(operations: readonly RecordOperation[]): void {
    for (const { type, key } of operations) {
      const [command, permission] = operationPermissions[type]
      this.check(command, [storedKeyCheck(key, permission)])
    }
  }

  /** Throws unless the user may read the key with at least one of these commands. */
  checkRead(commands: readonly string[], key: Uint8Array): void {
    const aclChecks = [storedKeyCheck(key, keyPermission.read)]
    if (commands.some((command) => this.may(command, aclChecks))) return
    // Access is denied, so let `check` throw. Pass it a command that the user may run, if there is one, so that the
    // error blames the key rather than the command.
    this.check(commands.find((command) => this.may(command)) ?? commands[0]!, aclChecks)
  }

  audit(action: string): void {
    this.#users.log.action(this.user.name, action, originOf(this.#request).address)
  }

  /** Destroys a streaming response if the user later loses this permission. */
  abortIfRevoked(command: string, aclChecks: readonly AclCheck[], response: ServerResponse): void {
    const { listeners } = this.#users
    const recheck = () => {
      if (!this.may(command, aclChecks)) response.destroy()
    }
    if (response.closed) return
    listeners.add(recheck)
    response.once('close', () => listeners.delete(recheck))
  }
}

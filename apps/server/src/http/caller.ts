import type { ServerResponse } from 'node:http'
import type { RecordOperation } from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import { type AclCheck, allKeys, keyPermission, noAclChecks } from '../redis/acl-checks.js'
import type { Origin } from '../redis/users/access-log.js'
import { describeDenial, type User } from '../redis/users/user.js'
import type { Users } from '../redis/users/users.js'
import type { RequestHead } from './request-head.js'

/** An operation needs the rights of this Redis command for its key. */
const operationRights = {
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

/** A key as the store has it. One that begins with a zero byte may be of another database, which no pattern names. */
export const storedKeyUse = (name: Uint8Array, right: number): AclCheck =>
  name[0] === 0 ? allKeys(right) : { kind: 'key', name, permission: right }

/** The user of one request. Rights are named by Redis commands. */
export class Caller {
  readonly user: User
  readonly #users: Users
  readonly #request: RequestHead

  constructor(users: Users, user: User, request: RequestHead) {
    this.user = user
    this.#users = users
    this.#request = request
  }

  /** False: nothing needs a check. */
  get isLimited(): boolean {
    return this.user.isRestricted || !this.user.stored.isOn
  }

  may(command: string, uses: readonly AclCheck[] = noAclChecks): boolean {
    return this.user.stored.isOn && this.user.denial(this.#users.commands.named(command)!, uses) === undefined
  }

  /** @throws RequestError */
  check(command: string, uses: readonly AclCheck[] = noAclChecks): void {
    const { user } = this
    if (!user.stored.isOn) throw new RequestError('CASKADE_FORBIDDEN', `the user ${user.name} is switched off`)
    const denial = user.denial(this.#users.commands.named(command)!, uses)
    if (denial === undefined) return
    this.#users.log.refused(user.name, denial, originOf(this.#request))
    const message = `the user ${user.name} ${describeDenial(denial)}`
    throw new RequestError('CASKADE_FORBIDDEN', Buffer.from(message, 'latin1').toString())
  }

  checkOperations(operations: readonly RecordOperation[]): void {
    for (const { type, key } of operations) {
      const [command, right] = operationRights[type]
      this.check(command, [storedKeyUse(key, right)])
    }
  }

  /** Throws unless the user may read the key with at least one of these commands. */
  checkRead(commands: readonly string[], key: Uint8Array): void {
    const uses = [storedKeyUse(key, keyPermission.read)]
    if (commands.some((command) => this.may(command, uses))) return
    // With a command that the user has, the refusal names the key.
    this.check(commands.find((command) => this.may(command)) ?? commands[0]!, uses)
  }

  audit(action: string): void {
    this.#users.log.action(this.user.name, action, originOf(this.#request).address)
  }

  /** Cuts an answer that does not end by itself, when the user loses this right. */
  cutWithout(command: string, uses: readonly AclCheck[], response: ServerResponse): void {
    const { listeners } = this.#users
    const look = () => {
      if (!this.may(command, uses)) response.destroy()
    }
    if (response.closed) return
    listeners.add(look)
    response.once('close', () => listeners.delete(look))
  }
}

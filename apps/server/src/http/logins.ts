import type { IncomingMessage } from 'node:http'
import { RequestError } from '../keyspace/request-error.js'
import type { User } from '../redis/users/user.js'
import type { Users } from '../redis/users/users.js'
import { basicLogin, passwordChecker } from './authorization.js'
import { Caller, originOf } from './caller.js'

/** Slows down guessing of passwords. It includes the time of scrypt, which would tell that a name is a user's. */
const wrongPasswordDelayMs = 100

/** Finds the user of a request: the one that Basic names, otherwise `default`. */
export class Logins {
  readonly #users: Users
  readonly #isPassword: ReturnType<typeof passwordChecker> | undefined

  constructor(users: Users, password: string | undefined) {
    this.#users = users
    this.#isPassword = password === undefined ? undefined : passwordChecker(password)
  }

  /** `undefined`: it names no other user than `default`. */
  #named({ headers }: IncomingMessage): { user: User; password: Buffer } | undefined {
    const login = this.#users.hasOthers ? basicLogin(headers.authorization) : undefined
    const user = login && this.#users.named(login.name)
    return user === undefined || user === this.#users.default ? undefined : { user, password: login!.password }
  }

  /** `undefined`: only `logIn` can tell. It has no effect. */
  atOnce(request: IncomingMessage): Caller | undefined {
    const users = this.#users
    const named = this.#named(request)
    const isRight =
      named === undefined
        ? users.default.stored.isOn && this.#isPassword?.(request.headers.authorization) !== false
        : users.admitsAtOnce(named.user, named.password)
    return isRight ? new Caller(users, named?.user ?? users.default, request) : undefined
  }

  /** After `atOnce`. Rejects with a `RequestError`. */
  async logIn(request: IncomingMessage): Promise<Caller> {
    const users = this.#users
    if (request.headers.authorization !== undefined) {
      const origin = originOf(request)
      const delay = this.#users.runtime.sleep(wrongPasswordDelayMs)
      const named = this.#named(request)
      const user = named && (await users.logIn(named.user.name, named.password, request.socket.remoteAddress ?? ''))
      if (user !== undefined) return new Caller(users, user, request)
      users.log.loginRefused(named?.user.name ?? 'default', true, origin)
      await delay
    }
    throw new RequestError(
      'CASKADE_UNAUTHORIZED',
      'this node requires a password: "Authorization: Bearer <password>", or Basic with the name of a user. ' +
        'An unknown name means the user default',
    )
  }
}

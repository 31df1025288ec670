import { RequestError } from '../keyspace/request-error.js'
import type { User } from '../redis/users/user.js'
import type { Users } from '../redis/users/users.js'
import { AuthHeaderCache } from './auth-header-cache.js'
import { basicLogin, passwordChecker } from './authorization.js'
import { Caller, originOf } from './caller.js'
import type { RequestHead } from './request-head.js'

/** Slows down guessing of passwords. It includes the time of scrypt, which would tell that a name is a user's. */
const wrongPasswordDelayMs = 100

/** Finds the user of a request: the one that Basic names, otherwise `default`. */
export class Logins {
  readonly #users: Users
  readonly #isPassword: ReturnType<typeof passwordChecker> | undefined
  readonly #headerCache = new AuthHeaderCache<User>()

  constructor(users: Users, password: string | undefined) {
    this.#users = users
    this.#isPassword = password === undefined ? undefined : passwordChecker(password)
    // A new user matters too: until then, its name has meant `default`.
    users.listeners.add(() => this.#headerCache.clear())
  }

  /** `undefined`: it names no other user than `default`. */
  #namedUser({ headers }: RequestHead): { user: User; password: Buffer } | undefined {
    const login = this.#users.hasOthers ? basicLogin(headers.authorization) : undefined
    const user = login && this.#users.named(login.name)
    return user === undefined || user === this.#users.default ? undefined : { user, password: login!.password }
  }

  /** `undefined`: only `logIn` can tell. It logs nothing, so it may be called again for the same request. */
  authenticateSync(request: RequestHead): Caller | undefined {
    const { authorization } = request.headers
    let user = authorization === undefined ? undefined : this.#headerCache.find(authorization)
    if (user === undefined) {
      user = this.#authenticateWithoutHashing(request)
      if (user !== undefined && authorization !== undefined) this.#headerCache.add(authorization, user)
    }
    return user && new Caller(this.#users, user, request)
  }

  /** The user, if it takes no scrypt to check the password. */
  #authenticateWithoutHashing(request: RequestHead): User | undefined {
    const users = this.#users
    const named = this.#namedUser(request)
    if (named !== undefined) return users.admitsWithoutHashing(named.user, named.password) ? named.user : undefined
    const isValid = users.default.stored.isOn && this.#isPassword?.(request.headers.authorization) !== false
    return isValid ? users.default : undefined
  }

  /** After `authenticateSync`. Rejects with a `RequestError`. */
  async logIn(request: RequestHead): Promise<Caller> {
    const users = this.#users
    if (request.headers.authorization !== undefined) {
      const origin = originOf(request)
      const delay = this.#users.runtime.sleep(wrongPasswordDelayMs)
      const named = this.#namedUser(request)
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

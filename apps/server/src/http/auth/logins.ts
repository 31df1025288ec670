import { RequestError } from '../../keyspace/request-error.js'
import type { User } from '../../redis/users/user.js'
import type { Users } from '../../redis/users/users.js'
import type { RequestHead } from '../input/request-head.js'
import { AuthHeaderCache } from './auth-header-cache.js'
import { basicLogin, passwordChecker } from './authorization.js'
import { Caller, originOf } from './caller.js'

/**
 * Minimum duration of a failed login, to slow down password guessing. The delay overlaps the scrypt computation, whose
 * duration would otherwise reveal that the user exists.
 */
const wrongPasswordDelayMs = 100

/**
 * Authenticates HTTP requests. The user is the one named in a `Basic` header, or `default` if the header names no known
 * user.
 *
 * Callers try `authenticateSync` first, and fall back to `logIn`, which may run scrypt. Accepted headers are cached
 * until any user changes.
 */
export class Logins {
  readonly #users: Users
  readonly #isPassword: ReturnType<typeof passwordChecker> | undefined
  readonly #headerCache = new AuthHeaderCache<User>()

  constructor(users: Users, password: string | undefined) {
    this.#users = users
    this.#isPassword = password === undefined ? undefined : passwordChecker(password)
    // Clear the header cache on every change to the users, even an addition. A header with an unknown user name logs in
    // as `default`, so its cached login is wrong once a user with that name exists.
    users.listeners.add(() => this.#headerCache.clear())
  }

  /**
   * Returns the user and password of a `Basic` header, or `undefined` unless the header names an existing user other
   * than `default`.
   */
  #namedUser({ headers }: RequestHead): { user: User; password: Buffer } | undefined {
    const login = this.#users.hasOthers ? basicLogin(headers.authorization) : undefined
    const user = login && this.#users.named(login.name)
    return user === undefined || user === this.#users.default ? undefined : { user, password: login!.password }
  }

  /**
   * Authenticates a request without scrypt. Returns `undefined` if `logIn` must decide. It logs nothing, so it may be
   * called repeatedly for the same request.
   */
  authenticateSync(request: RequestHead): Caller | undefined {
    const { authorization } = request.headers
    let user = authorization === undefined ? undefined : this.#headerCache.find(authorization)
    if (user === undefined) {
      user = this.#authenticateWithoutHashing(request)
      if (user !== undefined && authorization !== undefined) this.#headerCache.add(authorization, user)
    }
    return user && new Caller(this.#users, user, request)
  }

  /** Like `authenticateSync`, but accepts only a cached header, whose value is `bytes[start, end)`. */
  authenticateCached(request: RequestHead, bytes: Uint8Array, start: number, end: number): Caller | undefined {
    const user = this.#headerCache.findBytes(bytes, start, end)
    return user && new Caller(this.#users, user, request)
  }

  /** Returns the request's user if the credentials can be accepted without running scrypt. */
  #authenticateWithoutHashing(request: RequestHead): User | undefined {
    const users = this.#users
    const named = this.#namedUser(request)
    if (named !== undefined) return users.admitsWithoutHashing(named.user, named.password) ? named.user : undefined
    const isValid = users.default.stored.isOn && this.#isPassword?.(request.headers.authorization) !== false
    return isValid ? users.default : undefined
  }

  /**
   * Authenticates a request that `authenticateSync` did not accept. Rejects with a `RequestError` if the login fails.
   */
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
      'the password is missing or wrong: send "Authorization: Bearer <password>", or use Basic ' +
        'authentication with the name of a user. An unknown name counts as the user "default"',
    )
  }
}

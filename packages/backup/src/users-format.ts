import { hash } from 'node:crypto'
import type { Catalog, CatalogUser } from '@caskade/engine'
import { timeText } from './object-name-format.js'

/* docs/internals/backup-formats.md#users-format */

/** What the settings of a backup say about logins. It reveals no name and no password hash. */
export interface Logins {
  /** Whether the node that was asked has a password, which is no part of the database. */
  readonly hasPassword: boolean
  /** The digest of the users, if there are any. */
  readonly users?: string
}

/** An object with all users of the database at some time. */
export interface UsersObject {
  readonly name: string
  readonly number: number
  readonly digest: string
}

export const usersFolder = 'users'

export const encodeUsers = (users: readonly CatalogUser[]): Buffer => Buffer.from(JSON.stringify(users))

export const decodeUsers = (content: Buffer): CatalogUser[] => JSON.parse(content.toString())

export function loginsOf({ users = [] }: Pick<Catalog, 'users'> = {}, hasPassword = false): Logins {
  if (users.length === 0) return { hasPassword }
  return { hasPassword, users: hash('sha256', encodeUsers(users)).slice(0, 32) }
}

export const usersName = (number: number, digest: string): string => `${usersFolder}/${timeText(number)}-${digest}`

/** Parses the names in `usersFolder`, oldest first. Unrecognised names are ignored. */
export const usersObjectsOf = (names: readonly string[]): UsersObject[] =>
  names.toSorted().flatMap((name) => {
    const [, number, digest] = /^users\/(\d{16})-([0-9a-f]{32})$/.exec(name) ?? []
    return digest === undefined ? [] : { name, number: Number(number), digest }
  })

import type { CatalogUser } from '@caskade/engine'
import { chainsOf } from './chain-policy.js'
import { codeOf } from './errors.js'
import type { RepositoryContents } from './object-name-format.js'
import { firstSettings } from './recovery-point-reader.js'
import type { DatabaseSettings, Repository } from './repository.js'
import { decodeUsers } from './users-format.js'

export interface NewestLogins {
  /** `missing`: the database had users, but the backup lacks the newest. `unknown`: an earlier release made it. */
  readonly users: readonly CatalogUser[] | 'missing' | 'unknown'
  readonly hasPassword: boolean
}

function ifCorrupt(error: unknown): undefined {
  if (codeOf(error) !== 'CASKADE_CORRUPTION') throw error
}

/**
 * Reads the users that the backup's newest settings name. It never returns earlier ones, in which a revoked password
 * would still be valid. A damaged object does not fail the restore. `restored` are the settings of the recovery point.
 */
export async function newestLogins(
  repository: Repository,
  contents: RepositoryContents,
  restored: DatabaseSettings,
): Promise<NewestLogins> {
  const pieces = chainsOf(contents).at(-1)!.pieces.toReversed()
  const newest = (await firstSettings(repository, pieces).catch(ifCorrupt))?.settings.catalog?.logins
  const logins = newest ?? restored.catalog?.logins
  if (logins === undefined) return { users: 'unknown', hasPassword: false }
  const { hasPassword } = logins
  if (logins.users === undefined) return { users: newest === undefined ? 'unknown' : [], hasPassword }
  const object = (await repository.usersObjects()).findLast(({ digest }) => digest === newest?.users)
  const content = object && (await repository.read(object.name).catch(ifCorrupt))
  return { users: content === undefined ? 'missing' : decodeUsers(content), hasPassword }
}

import { hybridTimeOf } from '@caskade/engine'
import { pruneBefore } from './coverage-policy.js'
import type { Repository } from './repository.js'

/** Deletes the objects that only recovery points before `oldestMs` need. Resolves to the number of deleted objects. */
export async function pruneRepository(repository: Repository, oldestMs: number): Promise<number> {
  const contents = await repository.contents()
  const { bases, pieces, multiMasterPieces, unsure, takeovers } = contents
  const before = pruneBefore(contents, hybridTimeOf(oldestMs))
  // The newest settings name the last users, or those before them while the next piece is being written.
  const oldUsers = (await repository.usersObjects()).slice(0, -2).map(({ name }) => name)
  await repository.remove(oldUsers)
  if (before === 0) return oldUsers.length
  const parts = await repository.target.list('parts')
  const keptTimelines = new Set([...pieces, ...unsure].filter(({ to }) => to > before).map(({ timeline }) => timeline))
  const namesOf = (objects: readonly { name: string }[]) => objects.map(({ name }) => name)
  // Delete the base backups' summary objects first, so that an interrupted prune leaves no summary that lists deleted
  // data objects.
  const groups = [
    namesOf(bases.filter(({ from }) => from < before)),
    parts.filter((name) => Number(/^parts\/(\d{16})\//.exec(name)?.[1]) < before),
    namesOf([...pieces, ...multiMasterPieces, ...unsure].filter(({ to }) => to <= before)),
    namesOf(takeovers.slice(0, -1).filter(({ timeline }) => !keptTimelines.has(timeline))),
  ]
  for (const names of groups) await repository.remove(names)
  return oldUsers.length + groups.flat().length
}

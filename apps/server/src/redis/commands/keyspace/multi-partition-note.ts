import { noConnection } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'

/**
 * Wraps a command that uses all keys, such as KEYS, so that each use inside EXEC records a warning for the operator (a
 * `PartitionNote`). A cluster with several partitions rejects such use. Returns other commands unchanged.
 */
export function withPartitionNote(spec: CommandSpec): CommandSpec {
  if (spec.isWholeKeyspace !== true) return spec
  const { name, run = spec.runWithoutSession! } = spec
  return {
    ...spec,
    run(session, args, out) {
      if (session.inExecOrScript && session.link !== noConnection)
        session.node.scripts.notes?.add('multi', name.toUpperCase())
      run(session, args, out)
    },
  }
}

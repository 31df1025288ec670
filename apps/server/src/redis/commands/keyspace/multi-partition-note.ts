import { noConnection } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'

/**
 * Wraps a whole-keyspace command so that its use inside EXEC is recorded as a `PartitionNote`: a warning about usage
 * that a cluster with several partitions rejects. Returns other commands unchanged.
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

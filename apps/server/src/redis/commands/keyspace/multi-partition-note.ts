import { noConnection } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'

/** Makes a command over all keys leave a partition note when an EXEC runs it. Other commands stay as they are. */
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

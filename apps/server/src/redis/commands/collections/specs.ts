import type { KeyCommandSpec } from '../../command.js'
import { CollectionCall } from './collection-call.js'

/**
 * The definition of a collection command, which `keyCommand` completes with defaults. Without `keys`, the first
 * argument is the only key.
 */
export interface CollectionSpec extends Partial<KeyCommandSpec> {
  readonly name: string
  readonly arity: number
  readonly flags: string
  readonly keyFlags: readonly string[]
  readonly since: string
  readonly summary: string
  readonly call: (call: CollectionCall) => void
}

export const noFixedKeys = [0, 0, 0] as const
export const anyOrder = 'nondeterministic_output_order'
export const anyResult = 'nondeterministic_output'

export function keyCommand({ call, ...spec }: CollectionSpec): KeyCommandSpec {
  const writes = spec.flags.startsWith('write')
  const joinsGroup = spec.joinsGroup === true
  return {
    keys: [1, 1, 1],
    complexity: 'O(log N) for each member that it uses, where N is the size of the collection.',
    emitsOwnEvents: true,
    usesPages: true,
    // Every collection command reads its keys. Even one that replaces a collection first reads the old root record, in
    // order to remove the old B-tree pages.
    overwrites: () => false,
    runOnKeys(context, args, out) {
      const invocation = new CollectionCall(context, args, out)
      if (joinsGroup && invocation.mayJoinGroup) invocation.runInGroup(call)
      else if (writes) invocation.runAtomically(call)
      else invocation.run(call)
    },
    ...spec,
  }
}

/**
 * Like `keyCommand`, but lets the command buffer its writes together with those of adjacent commands, in a
 * `WriteGroup`. This applies only to non-blocking commands with one or two keys. Use it only for commands that validate
 * their arguments and keys before they change anything.
 */
export function groupedCommand(spec: CollectionSpec): KeyCommandSpec {
  const [, lastKey] = spec.keys ?? [1, 1]
  return keyCommand({ joinsGroup: lastKey > 0 && spec.blocking === undefined, ...spec })
}

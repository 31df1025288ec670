import { withShortLivedPages } from '@caskade/engine'
import type { KeyCommandSpec } from '../command.js'
import { Call } from './call.js'

/** What differs between commands over collections. Without `keys`, the first argument is the only key. */
export interface CollectionSpec extends Partial<KeyCommandSpec> {
  readonly name: string
  readonly arity: number
  readonly flags: string
  readonly keyFlags: readonly string[]
  readonly since: string
  readonly summary: string
  readonly call: (call: Call) => void
}

export const noFixedKeys = [0, 0, 0] as const
export const anyOrder = 'nondeterministic_output_order'
export const anyResult = 'nondeterministic_output'

export function keyCommand({ call, ...spec }: CollectionSpec): KeyCommandSpec {
  const writes = spec.flags.startsWith('write')
  return {
    keys: [1, 1, 1],
    complexity: 'O(log N) for each member that it uses, where N is the size of the collection.',
    namesEvents: true,
    // Even one that replaces a collection reads its head, to remove the pages.
    overwrites: () => false,
    runOnKeys: writes
      ? (context, args, out) => context.store.atomic(() => withShortLivedPages(call, new Call(context, args, out)))
      : (context, args, out) => withShortLivedPages(call, new Call(context, args, out)),
    ...spec,
  }
}

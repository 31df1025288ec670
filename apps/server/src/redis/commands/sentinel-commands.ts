import { sentinelSubcommands } from '../sentinel/sentinel-replies.js'
import type { CommandSpec, SessionCommandSpec } from './command-spec.js'

const since = '2.8.4'

const subcommands = sentinelSubcommands.map(
  ({ handle, ...described }): SessionCommandSpec => ({
    ...described,
    since,
    flags: 'noscript loading stale',
    complexity: 'O(N) where N is the number of partitions.',
    run: ({ node, isTls, link }, args, out) =>
      handle(args, out, node.sentinel.refresh(isTls), {
        localAddress: link.localAddress,
        sentinelAddressOf: ({ addresses }) => addresses.resp,
      }),
  }),
)

export const sentinelCommands: readonly CommandSpec[] = [
  {
    name: 'sentinel',
    arity: -2,
    since,
    complexity: 'Depends on subcommand.',
    summary: 'Direct Redis Sentinel clients to a live node',
    differs: 'works on the Redis port of every node: see [Sentinel](sentinel.md)',
    subcommands,
  },
  {
    name: 'role',
    arity: 1,
    flags: 'noscript loading stale fast',
    categories: '@admin @dangerous',
    since: '2.8.12',
    complexity: 'O(1)',
    summary: 'Show the role of this node',
    differs: 'shows each node as a master without replicas',
    run(_session, _args, out) {
      out.array(3)
      out.bulkText('master')
      out.integer(0)
      out.array(0)
    },
  },
]

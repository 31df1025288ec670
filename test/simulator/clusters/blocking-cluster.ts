import { vi } from 'vitest'
import { cluster } from './deployments.js'

/** Much less than the second after which a waiter checks its keys without a notification. */
export const promptMs = 100

/** Starts a simulated cluster for tests of blocking commands. */
export async function start(nodes = 3, config?: Parameters<typeof cluster>[3]) {
  const deployment = await cluster(1, nodes, undefined, config)
  const { world } = deployment
  const partitions = deployment.routers[0]!.clusterParts!.partitions
  const partitionOf = (key: string) => partitions.of(Buffer.from(key), 0, key.length)
  const leaderOf = (key: string) => world.topology!.rows[partitionOf(key)]!.at(-1)!.leader
  const nodeOf = (member: number) =>
    deployment.routers.findIndex((router) => router.localMember!.node.member === member)
  let entries = 0
  world.strongLog.onCommit = () => entries++
  const transact = vi.spyOn(partitions, 'transact')
  const execute = vi.spyOn(partitions, 'execute')
  let named = 0

  /** The reply has spaces between its words, and no lengths. */
  function send(line: string, node = 0) {
    const call: { reply?: string | undefined; atMs?: number } = {}
    world.nodes[node]!.process!.server!.call(line.split(' '), (reply) => {
      call.reply = reply
        ?.replace(/[$*]\d+\r\n/g, '')
        .replaceAll('\r\n', ' ')
        .trim()
      call.atMs = world.nowMs
    })
    return call
  }
  async function replyTo(call: ReturnType<typeof send>, withinMs = promptMs) {
    await world.run(world.nowMs + withinMs, () => call.atMs !== undefined)
    return call.reply
  }
  return {
    ...deployment,
    send,
    replyTo,
    leadingNode: (key: string) => nodeOf(leaderOf(key)),
    run: (line: string, node = 0, withinMs = promptMs) => replyTo(send(line, node), withinMs),
    /** Four unused keys, each in another partition. The simulator's store needs a hash tag. */
    newKeys() {
      const keys = new Map<number, string>()
      for (; keys.size < 4; named++) keys.set(partitionOf(`{${named}}q`), `{${named}}q`)
      return [...keys.values()] as [string, string, string, string]
    },
    /** Since the last call: the transactions and reads of the first node, and the journal entries of the cluster. */
    costs() {
      const costs = { transactions: transact.mock.calls.length, reads: execute.mock.calls.length, entries }
      transact.mockClear()
      execute.mockClear()
      entries = 0
      return costs
    },
  }
}

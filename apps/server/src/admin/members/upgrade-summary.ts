import type { UpgradeReport } from './member-schema.js'

type Nodes = UpgradeReport['nodes']

export const standaloneUpgradeMessage =
  'This node is standalone, so there is nothing to do: only a cluster has a protocol version.'

const named = (nodes: Nodes): string =>
  `${nodes.length === 1 ? 'Node' : 'Nodes'} ${nodes.map(({ node, peers }) => `${node} (${peers})`).join(', ')}`

/**
 * Names the nodes that block an upgrade to the protocol version `targetProtocol`, with advice. Returns an empty list if
 * none does.
 */
export function blockerMessages(nodes: Nodes, targetProtocol: number): string[] {
  const old = nodes.filter(({ highest }) => highest !== undefined && highest < targetProtocol)
  const silent = nodes.filter(({ highest }) => highest === undefined)
  const messages: string[] = []
  if (old.length > 0)
    messages.push(
      `${named(old)} still ${old.length === 1 ? 'runs an old release: restart it' : 'run an old release: restart them'} with the new one.`,
    )
  if (silent.length > 0)
    messages.push(
      `${named(silent)} ` +
        `${silent.length === 1 ? 'does not answer: start it, or remove it' : 'do not answer: start them, or remove them'} ` +
        'with "caskade node remove".',
    )
  return messages
}

export function upgradeMessages(protocol: number, highest: number, nodes: Nodes): string[] {
  if (protocol >= highest) return [`The cluster uses protocol ${protocol}. There is nothing to do.`]
  const blockers = blockerMessages(nodes, highest)
  const ready =
    `All nodes support protocol ${highest}: "caskade upgrade finish" makes them use it. ` +
    'After that no node can be downgraded.'
  return [`The cluster uses protocol ${protocol}.`, ...(blockers.length > 0 ? blockers : [ready])]
}

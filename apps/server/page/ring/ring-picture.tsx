import './ring.css'
import type { LiveNode } from '../../src/admin/live/update.js'
import { countOf, countText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { colorOf } from '../parts/node-name.js'
import { dotsPath, nodeTransform, partitionPoint, ticksPath } from './ring-shapes.js'

interface RingProps {
  live: LiveState
  /** The node whose partitions are highlighted. */
  chosen?: number
  onChoose?: (node: number) => void
  /**
   * The partition of the key that the user has entered. The partition's dot is highlighted, and each node's caption
   * shows whether the node leads or replicates it.
   */
  partition?: number
}

function captionOf(
  { node, state, leads, leaderless = 0, unfitReasons }: LiveNode,
  keyReplicas: number[] | undefined,
): string {
  if (state === 'dead') return 'is dead'
  if (keyReplicas === undefined) return unfitReasons ? 'is unfit' : `leads ${countText(leads - leaderless)}`
  return keyReplicas[0] === node && leads > leaderless
    ? 'leads the key'
    : keyReplicas.includes(node)
      ? 'has a copy'
      : 'has no copy'
}

export function RingPicture({
  live: {
    ring: { owners, tokens },
    nodes,
  },
  chosen,
  onChoose,
  partition = -1,
}: RingProps) {
  const keyReplicas = owners[partition]
  const label = nodes.map((each) => `Node ${each.node} ${captionOf(each, keyReplicas)}.`).join(' ')
  return (
    <svg
      class={onChoose ? 'ring' : 'ring small'}
      viewBox="-250 -250 500 500"
      role="img"
      aria-label={`A ring of ${countOf(owners.length, 'partition')}. ${label}`}
    >
      {nodes.map((each, i) => {
        const { node, state, zone } = each
        return (
          // biome-ignore lint/a11y/noStaticElementInteractions: the list of nodes has buttons that do the same
          <g
            key={node}
            class={`node ${state} ${each.leaderless === each.leads ? 'leaderless' : ''} ${chosen === undefined || chosen === node ? '' : 'faded'}`}
            style={{ '--node': colorOf(node) }}
            onClick={() => onChoose?.(node)}
          >
            <path class="led" d={dotsPath(owners, ([leader]) => leader === node)} />
            {chosen === node && <path class="copies" d={dotsPath(owners, (replicas) => replicas.includes(node, 1))} />}
            <path class="tokens" d={ticksPath(tokens[node])} />
            <g transform={nodeTransform(i, nodes.length)}>
              <circle r="40" />
              <text class="title" y="-2">
                Node {node}
              </text>
              <text y="12">{captionOf(each, keyReplicas)}</text>
              <text y="25">{zone.length > 9 ? `…${zone.slice(-8)}` : zone}</text>
            </g>
          </g>
        )
      })}
      {keyReplicas && (
        <circle
          class="marker"
          r="10"
          style={{ fill: colorOf(keyReplicas[0]!) }}
          transform={`translate(${partitionPoint(partition, owners.length)})`}
        />
      )}
    </svg>
  )
}

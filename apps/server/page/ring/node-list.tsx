import { bytesText, countOf, countText } from '../../src/number-text.js'
import { killDemoNode } from '../api/node.js'
import type { LiveState } from '../live.js'
import { pageOf, portsOf } from '../node-ports.js'
import { Bar, Card, PropertyList } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { colorOf, NodeName } from '../parts/node-name.js'

interface NodeListProps {
  live: LiveState
  chosen: number | undefined
  onChoose: (node: number) => void
}

export function NodeList({ live: { nodes, ring, self, isDemo }, chosen, onChoose }: NodeListProps) {
  return (
    <Card title="Nodes">
      <ul class="divided">
        {nodes.map(({ node, state, leads, leaderless = 0, holds, zone, perSecond, residentMemoryBytes, ...info }) => (
          <li key={node}>
            <div class="row spread">
              <span class="row">
                <button type="button" aria-expanded={chosen === node} onClick={() => onChoose(node)}>
                  <NodeName node={node} />
                </button>
                <span class={state === 'dead' ? 'badge bad' : 'badge good'}>{state}</span>
                {info.unfitReasons && <span class="badge bad">unfit: {info.unfitReasons.join(', ')}</span>}
                {state === 'alive' &&
                  info.brokenLinks?.map((link) => (
                    <span key={link.node} class="badge bad">
                      no link to node {link.node}
                    </span>
                  ))}
                {zone && <span class="badge">zone {zone}</span>}
              </span>
              {node === self && <span class="hint">serves this page</span>}
              {node !== self && isDemo && state === 'alive' && (
                <ConfirmButton
                  label={`Kill node ${node}`}
                  title={`Kill node ${node}`}
                  consequence="Its process is killed at once, as in a crash. The demo starts it again after ten seconds."
                  action={() => killDemoNode(node)}
                />
              )}
            </div>
            <Bar part={leads - leaderless} of={ring.owners.length} color={colorOf(node)} />
            <p class="hint">
              {state === 'dead' ? 'Leads none' : `Leads ${countText(leads - leaderless)}`} of its{' '}
              {countOf(holds, 'partition')}
              {perSecond !== undefined && ` · ${countText(perSecond)} operations/s`}
            </p>
            {chosen === node && (
              <PropertyList
                properties={{
                  Redis: (portsOf(info) ?? info).resp,
                  HTTP: pageOf(info) ? <a href={pageOf(info)}>{portsOf(info)?.http}</a> : info.http,
                  'For other nodes': info.peers,
                  Machine: info.machine,
                  Memory: state === 'alive' && residentMemoryBytes && bytesText(residentMemoryBytes),
                  Version: info.version,
                }}
              />
            )}
          </li>
        ))}
      </ul>
    </Card>
  )
}

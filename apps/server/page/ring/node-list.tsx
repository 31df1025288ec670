import { bytesText, countOf, countText } from '../../src/number-text.js'
import { killDemoNode } from '../api.js'
import type { Live } from '../live.js'
import { pageOf, portsOf } from '../node-ports.js'
import { Bar, Card, Facts } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { colorOf, NodeName } from '../parts/node-name.js'

interface NodeListProps {
  live: Live
  chosen: number | undefined
  onChoose: (node: number) => void
}

export function NodeList({ live: { nodes, ring, self, isDemo }, chosen, onChoose }: NodeListProps) {
  return (
    <Card title="Nodes">
      <ul class="divided">
        {nodes.map(({ node, state, leads, holds, zone, perSecond, residentMemoryBytes, ...facts }) => (
          <li key={node}>
            <div class="row spread">
              <span class="row">
                <button type="button" aria-expanded={chosen === node} onClick={() => onChoose(node)}>
                  <NodeName node={node} />
                </button>
                <span class={state === 'dead' ? 'badge bad' : 'badge good'}>{state}</span>
                {facts.unfitReasons && <span class="badge bad">unfit: {facts.unfitReasons.join(', ')}</span>}
                {state === 'alive' &&
                  facts.brokenLinks?.map((link) => (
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
                  question={`Kill node ${node}?`}
                  consequence="Its process ends at once, as in a crash. The demo starts it again after ten seconds."
                  action={() => killDemoNode(node)}
                />
              )}
            </div>
            <Bar part={leads} of={ring.owners.length} color={colorOf(node)} />
            <p class="hint">
              Leads {countText(leads)} of its {countOf(holds, 'partition')}
              {perSecond !== undefined && ` · ${countText(perSecond)} operations/s`}
            </p>
            {chosen === node && (
              <Facts
                facts={{
                  Redis: (portsOf(facts) ?? facts).resp,
                  HTTP: pageOf(facts) ? <a href={pageOf(facts)}>{portsOf(facts)?.http}</a> : facts.http,
                  'For other nodes': facts.peers,
                  Machine: facts.machine,
                  Memory: state === 'alive' && residentMemoryBytes && bytesText(residentMemoryBytes),
                  Version: facts.version,
                }}
              />
            )}
          </li>
        ))}
      </ul>
    </Card>
  )
}

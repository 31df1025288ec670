import { nodeNames } from '../../src/admin/node-names.js'
import { clockText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { pageOf } from '../node-ports.js'
import { VisibleText, visibleText } from './visible-text.js'

const titles = { good: 'Healthy', warning: 'At risk', bad: 'Requests fail or wait' }

/**
 * Summarises the cluster's health in words. Screen readers announce the title and each cluster event, but not the
 * details, whose times change every second.
 */
export function HealthLine({ live, isDisconnected }: { live: LiveState | undefined; isDisconnected: boolean }) {
  const level = isDisconnected ? 'bad' : live?.health.level
  const others = live?.nodes.filter((each) => each.node !== live.self && each.state === 'alive' && pageOf(each)) ?? []
  const dead = live?.nodes.filter(({ state }) => state === 'dead').map(({ node }) => node) ?? []
  return (
    <section class={`notice health ${level ?? ''}`} aria-label="Health">
      <strong class="name" role="status">
        <span class="dot" />
        {isDisconnected ? 'Not connected' : level ? titles[level] : 'Connecting'}
      </strong>
      {isDisconnected ? (
        <p>
          This node does not answer. The page keeps trying.{live && ` It shows the state of ${clockText(live.at)}.`}
          {others.slice(0, 3).map((each) => (
            <span key={each.node}>
              {' '}
              <a href={`${pageOf(each)}${location.hash}`}>Open node {each.node}.</a>
            </span>
          ))}
        </p>
      ) : (
        <p>
          <VisibleText text={live?.health.sentences.join(' ') ?? ''} />
          {dead.length > 0 && <span class="hint"> This page has no current figures or logs of {nodeNames(dead)}.</span>}
        </p>
      )}
      <span class="unseen" role="status">
        {live?.changes
          .filter(({ at }) => at === live.changes[0]!.at)
          .map(({ text }) => visibleText(text))
          .reverse()
          .join(' ')}
      </span>
    </section>
  )
}

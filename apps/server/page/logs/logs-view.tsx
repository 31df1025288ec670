import { countText, durationText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { Card } from '../parts/card.js'
import { NodeName } from '../parts/node-name.js'
import { VisibleText } from '../parts/visible-text.js'

export function LogsView({ live }: { live: LiveState }) {
  return (
    <Card
      title="Recent warnings"
      hint="From the logs of all nodes that are alive, since each has started. The newest come first."
    >
      {live.warnings.length === 0 && <p class="empty">There are no warnings.</p>}
      <ol class="divided">
        {live.warnings.map(({ node, at, times, isError, isOver, text, advice, details }) => (
          <li key={`${node} ${text}`} class="stack tight">
            <div class="row hint">
              {isOver ? (
                <span class="badge good">over</span>
              ) : (
                <span class={isError ? 'badge bad' : 'badge warning'}>{isError ? 'error' : 'warning'}</span>
              )}
              <NodeName node={node} />
              <span>
                {durationText(live.at - at)} ago{times > 1 && `, ${countText(times)} times`}
              </span>
            </div>
            <h3>{text}</h3>
            {isOver ? (
              <p class="hint">This has ended, so its advice no longer applies.</p>
            ) : (
              <p>
                <b>What to do:</b> {advice}
              </p>
            )}
            <details>
              <summary class="hint">Details</summary>
              <code>
                <VisibleText text={details} />
              </code>
            </details>
          </li>
        ))}
      </ol>
    </Card>
  )
}

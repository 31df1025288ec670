import { progressText, transferText } from '../../src/admin/live/transfer-tracker.js'
import { clockText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { Bar, Card } from './card.js'
import { colorOf } from './node-name.js'
import { VisibleText } from './visible-text.js'

export function ClusterEvents({ live: { changes, transfers } }: { live: LiveState }) {
  return (
    <Card title="What happened">
      {transfers.map((transfer) => (
        <div key={transfer.node}>
          <p>{transferText(transfer)}</p>
          <Bar part={transfer.done} of={transfer.total} color={colorOf(transfer.node)} />
          <p class="hint">{progressText(transfer)}</p>
        </div>
      ))}
      {changes.length + transfers.length === 0 && (
        <p class="hint">Nothing yet. Nodes that join, die or come back while you watch are listed here.</p>
      )}
      <ol class="changes">
        {changes.slice(0, 8).map(({ at, level, text }) => (
          <li key={at + text} class={level}>
            <time class="hint">{clockText(at)}</time>
            <span class="dot" />
            <VisibleText text={text} />
          </li>
        ))}
      </ol>
    </Card>
  )
}

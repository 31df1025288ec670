import './keys.css'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { RankedKey } from '../../src/admin/live/update.js'
import { bytesText, countText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { useLogin } from '../login/permissions.js'
import { Bar, Card } from '../parts/card.js'
import { KeyText } from '../parts/visible-text.js'
import { linkTo, useRoute } from '../route.js'
import { KeyList } from './key-list.js'
import { RecordCard } from './record-card.js'
import { RecordForm } from './record-form.js'

export function KeysView({ live }: { live: LiveState }) {
  const { key } = useRoute()
  const { mayWrite } = useLogin()
  const [isAdding, setAdding] = useState(false)
  const [lastAction, setLastAction] = useState({ count: 0, key, message: '' })
  const detail = useRef<HTMLDivElement>(null)
  const finish = (message: string, affectedKey = key) => {
    location.hash = linkTo('keys', affectedKey)
    setLastAction({ count: lastAction.count + 1, key: affectedKey, message })
  }
  // Focus the record's panel, so that keyboard input goes there and a phone scrolls it into view.
  useLayoutEffect(() => {
    setAdding(false)
    if (key !== undefined || lastAction.count > 0) detail.current!.focus()
  }, [key, lastAction])
  // The message is dropped at another key, because it may be untrue by the time the user returns.
  useLayoutEffect(() => {
    if (key !== lastAction.key && lastAction.message) setLastAction({ ...lastAction, message: '' })
  }, [key])
  return (
    <>
      <div class="columns wide-second">
        <Card
          title="Find keys"
          actions={
            mayWrite && (
              <button type="button" onClick={() => setAdding(true)}>
                New key
              </button>
            )
          }
        >
          <KeyList chosen={key} changes={lastAction.count} />
        </Card>
        <div ref={detail} tabIndex={-1} class="detail">
          <div role="status">
            {lastAction.message && lastAction.key === key && !isAdding && (
              <p class="notice good">{lastAction.message}</p>
            )}
          </div>
          {isAdding ? (
            <Card title="New key">
              <RecordForm now={live.at} onSaved={finish} onCancel={() => finish('')} />
            </Card>
          ) : key === undefined ? (
            <p class="card empty">
              Choose a key to read{mayWrite ? ', change or delete it, or make a new one' : ' it'}.
            </p>
          ) : (
            <RecordCard key={`${lastAction.count} ${key}`} recordKey={key} now={live.at} onDone={finish} />
          )}
        </div>
      </div>
      <div class="columns">
        <Card title="Hot keys" hint="The most operations in the last seconds, estimated from a sample.">
          <Ranking keys={live.hotKeys} text={(amount) => `${countText(amount)}/s`} empty="No key stands out now." />
        </Card>
        <Card title="Big keys" hint="The longest values found so far. The search continues while this page is open.">
          <Ranking keys={live.bigKeys} text={bytesText} empty="None found yet." />
        </Card>
      </div>
    </>
  )
}

function Ranking({ keys, text, empty }: { keys: RankedKey[]; text: (amount: number) => string; empty: string }) {
  if (keys.length === 0) return <p class="empty">{empty}</p>
  return (
    <ol class="bars">
      {keys.map(({ key, amount }) => (
        <li key={key}>
          <a href={linkTo('keys', key)}>
            <KeyText of={key} />
          </a>
          <Bar part={amount} of={keys[0]!.amount} />
          <span>{text(amount)}</span>
        </li>
      ))}
    </ol>
  )
}

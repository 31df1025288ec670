import { useEffect, useState } from 'preact/hooks'
import { clockText, countOf } from '../../src/number-text.js'
import { useLogin } from '../login/permissions.js'
import { Button } from '../parts/button.js'
import { KeyText, VisibleText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { isHidden, useKept, useShared } from '../shared-state.js'
import { type ChangeRow, emptyFeed, followChanges, skippedOf } from './change-feed.js'

function Row({ row, storeAheadMs }: { row: ChangeRow; storeAheadMs: number }) {
  const { type, at, key, gte, lt, value, siblingCount } = row
  if (type === 'reset')
    return <li class="notice warning">An unknown number of changes is missing here: the history does not have them.</li>
  return (
    <li class="row">
      <span class="hint">{clockText(at! - storeAheadMs)}</span>
      <span class={type === 'put' ? 'badge' : 'badge warning'}>{type}</span>
      {key !== undefined && (
        <a href={linkTo('keys', key)}>
          <KeyText of={key} />
        </a>
      )}
      {gte !== undefined && (
        <span>
          the keys from {gte ? <KeyText of={gte} /> : 'the first'}{' '}
          {lt ? (
            <>
              up to <KeyText of={lt} />
            </>
          ) : (
            'on'
          )}
        </span>
      )}
      {value !== undefined && (
        <code>
          <VisibleText text={value} />
        </code>
      )}
      {siblingCount !== undefined && <span class="badge warning">{siblingCount} siblings</span>}
    </li>
  )
}

export function ChangeList({ storeAheadMs }: { storeAheadMs: number }) {
  const feed = useKept('changes', emptyFeed(useLogin().prefixes[0] ?? ''))
  const isPaused = useKept('changes paused', false)
  const isFollowing = !useShared(isHidden) && !isPaused.value
  const [problem, setProblem] = useState<string>()
  const { prefix, cursor, rows } = feed.value
  const skipped = skippedOf(feed.value)
  useEffect(() => {
    if (!isFollowing) return
    const closing = new AbortController()
    void followChanges(feed, closing.signal, setProblem)
    return () => closing.abort()
  }, [prefix, isFollowing])
  const status = problem ?? (cursor === undefined ? 'Connecting.' : 'Waiting for changes.')
  return (
    <>
      <div class="row">
        <input
          type="search"
          aria-label="Prefix"
          placeholder="The start of a key"
          autocapitalize="off"
          spellcheck={false}
          value={prefix}
          onInput={({ currentTarget }) => {
            feed.value = emptyFeed(currentTarget.value)
            isPaused.value = false
          }}
        />
        <Button
          isDisabled={cursor === undefined && !isPaused.value}
          onClick={() => {
            isPaused.value = !isPaused.value
          }}
        >
          {isPaused.value ? 'Go on' : 'Pause'}
        </Button>
      </div>
      <p class="hint" role="status">
        {isPaused.value ? 'Paused. The changes made meanwhile appear when you go on.' : status}
      </p>
      <ol class="divided">
        {rows.map((row) => (
          <Row key={row.number} row={row} storeAheadMs={storeAheadMs} />
        ))}
        {skipped && (
          <li class="hint">
            Skipped {skipped.isLowerBound && 'at least '}
            {countOf(skipped.count, 'earlier change')}.
          </li>
        )}
      </ol>
    </>
  )
}

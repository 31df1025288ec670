import { useState } from 'preact/hooks'
import { countOf } from '../../src/number-text.js'
import { type Index, listIndexes } from '../api/indexes.js'
import type { LiveState } from '../live.js'
import { useLogin } from '../login/permissions.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { VisibleText } from '../parts/visible-text.js'
import { useKept } from '../shared-state.js'
import { useRequest } from '../use-request.js'
import { IndexForm } from './index-form.js'
import { QueryCard } from './query-card.js'

export function IndexesView({ live }: { live: LiveState }) {
  const { mayCreateIndex } = useLogin()
  const [{ isAdding, outcome }, setForm] = useState({ isAdding: false, outcome: '' })
  const { value: indexes, error } = useRequest(
    listIndexes,
    [Math.floor(live.at / 2000), outcome],
    useKept<Index[] | undefined>('indexes', undefined),
  )
  const ready = indexes?.filter(({ isReady }) => isReady) ?? []
  return (
    <>
      <Card
        title="Indexes"
        hint="An index finds JSON records by their values. It is written together with them."
        actions={
          mayCreateIndex && (
            <button type="button" onClick={() => setForm({ isAdding: true, outcome: '' })}>
              New index
            </button>
          )
        }
      >
        {isAdding && <IndexForm onDone={(outcome) => setForm({ isAdding: false, outcome })} />}
        {outcome && (
          <p class="notice good" role="status">
            {outcome}
          </p>
        )}
        <ErrorNotice text={error} />
        {indexes?.length === 0 && <p class="empty">There are none yet.</p>}
        <ol class="divided">
          {indexes?.map(({ name, prefix, paths, isReady, scanned = 0, problem, buildingNodes, skipped, hint }) => {
            const incomplete = skipped.longArrays + skipped.twoArrays + skipped.longKeys
            return (
              <li key={name} class="stack tight">
                <div class="row">
                  <h3>{name}</h3>
                  <span class={isReady ? 'badge good' : 'badge warning'}>
                    {isReady ? 'ready' : `building: ${countOf(scanned, 'record')} so far`}
                  </span>
                </div>
                <p class="hint">
                  By{' '}
                  <code>
                    <VisibleText text={paths.join(', ')} />
                  </code>
                  , of{' '}
                  {prefix === '' ? (
                    'all keys'
                  ) : (
                    <code>
                      <VisibleText text={prefix} />*
                    </code>
                  )}
                  .
                  {incomplete > 0 &&
                    ` Because of a limit, each query reads ${countOf(incomplete, 'record')} without entries.`}
                </p>
                {buildingNodes?.map((each) => (
                  <p key={each.node} class="hint">
                    Node {each.node} is building its entries: {each.problem?.message ?? countOf(each.scanned, 'record')}
                    .
                  </p>
                ))}
                <ErrorNotice text={problem?.message ?? hint} />
              </li>
            )
          })}
        </ol>
      </Card>
      {ready.length > 0 && <QueryCard indexes={ready} />}
    </>
  )
}

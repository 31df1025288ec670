import { useState } from 'preact/hooks'
import { asJson } from '../../src/keyspace/json-argument.js'
import { countOf } from '../../src/number-text.js'
import { type Index, listIndexes, queryIndex } from '../api.js'
import type { LiveState } from '../live.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { KeyText, VisibleText, visibleText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'

const shownCharacters = 200
const bounds = { gte: 'From', lte: 'Up to', startsWith: 'Starts with' }

export function IndexesView({ live }: { live: LiveState }) {
  const { value: indexes, error } = useRequest(listIndexes, [Math.floor(live.at / 2000)])
  const ready = indexes?.filter(({ isReady }) => isReady) ?? []
  return (
    <>
      <Card title="Indexes" hint="An index finds JSON records by their values. It is written together with them.">
        <ErrorNotice text={error} />
        {indexes?.length === 0 && (
          <p class="empty">
            There are none yet. Create one with <code>caskade index put by-customer customer.id --prefix order:</code>
          </p>
        )}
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

function QueryCard({ indexes }: { indexes: Index[] }) {
  const [chosen, setChosen] = useState('')
  const [texts, setTexts] = useState<Record<string, string>>({})
  const [submitted, setSubmitted] = useState<{ name: string; query: Record<string, string> }>()
  const { value: page, error } = useRequest(
    async () => submitted && queryIndex(submitted.name, submitted.query),
    [submitted],
  )
  const { name, paths } = indexes.find((index) => index.name === chosen) ?? indexes[0]!
  const firstEmpty = paths.findIndex((_, i) => !texts[i])
  const next = paths[firstEmpty]
  const field = (id: string, label: string) => (
    <label key={id}>
      {visibleText(label)}
      <input
        autocapitalize="off"
        spellcheck={false}
        value={texts[id] ?? ''}
        onInput={({ currentTarget }) => setTexts({ ...texts, [id]: currentTarget.value })}
      />
    </label>
  )
  function submit(event: Event): void {
    event.preventDefault()
    const eq = paths.slice(0, next === undefined ? undefined : firstEmpty).map((_, i) => asJson(texts[i]!))
    const filledBounds = next === undefined ? [] : Object.keys(bounds).filter((bound) => texts[bound])
    const json = (bound: string) => (bound === 'startsWith' ? JSON.stringify(texts[bound]) : asJson(texts[bound]!))
    setSubmitted({
      name,
      query: { eq: `[${eq}]`, ...Object.fromEntries(filledBounds.map((bound) => [bound, json(bound)])) },
    })
  }
  return (
    <Card title="Query" hint='Empty fields do not count. 42 is a number, and "42" a string.'>
      <form class="stack" onSubmit={submit}>
        <div class="row">
          <label>
            Index
            <select
              value={name}
              onChange={({ currentTarget }) => {
                setChosen(currentTarget.value)
                setTexts({})
              }}
            >
              {indexes.map((index) => (
                <option key={index.name}>{index.name}</option>
              ))}
            </select>
          </label>
          {paths
            .slice(0, next === undefined ? undefined : firstEmpty + 1)
            .map((path, i) => field(`${i}`, `${path} is`))}
        </div>
        {next !== undefined && (
          <div class="row">{Object.entries(bounds).map(([bound, label]) => field(bound, `${label} (${next})`))}</div>
        )}
        <div class="row">
          <button type="submit" class="primary">
            Find
          </button>
          {submitted !== undefined && page?.cursor !== undefined && (
            <button
              type="button"
              onClick={() => setSubmitted({ ...submitted, query: { ...submitted.query, cursor: page.cursor! } })}
            >
              Next
            </button>
          )}
        </div>
      </form>
      <ErrorNotice text={error} />
      <p class="hint" role="status">
        {page && countOf(page.records.length, 'record')}
        {page?.hint !== undefined && `. Hint: ${visibleText(page.hint)}.`}
      </p>
      <ol class="divided">
        {page?.records.map(({ key, text }, i) => (
          <li key={`${i} ${key}`} class="stack tight">
            <a href={linkTo('keys', key)}>
              <KeyText of={key} />
            </a>
            <code>{text.length > shownCharacters ? `${text.slice(0, shownCharacters)}…` : text}</code>
          </li>
        ))}
      </ol>
    </Card>
  )
}

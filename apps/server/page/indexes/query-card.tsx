import { asJson } from '../../src/keyspace/json-argument.js'
import { countOf, countText } from '../../src/number-text.js'
import { type Conditions, type Index, type QueryPage, queryIndex } from '../api/indexes.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { Pager } from '../parts/pager.js'
import { TextField } from '../parts/text-field.js'
import { KeyText, visibleText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useKept } from '../shared-state.js'
import { useRequest } from '../use-request.js'

const shownCharacters = 200
const bounds = { gte: 'From', lte: 'Up to', startsWith: 'Starts with' }

interface Search {
  name: string
  conditions: Conditions
  /** The start of each page from the second to the current one, with the number of records before it. */
  pageStarts: { cursor: string; offset: number }[]
}

type Result = QueryPage & { search: Search }

function positionText({ records: { length }, cursor, search }: Result): string {
  const offset = search.pageStarts.at(-1)?.offset ?? 0
  if (length === 0 && cursor !== undefined) return 'No further record so far: Next searches on'
  if (length === 0 || (offset === 0 && cursor === undefined)) return countOf(length, 'record')
  const total = cursor === undefined ? countOf(offset + length, 'record') : 'more'
  return `${countText(offset + 1)}–${countText(offset + length)} of ${total}`
}

export function QueryCard({ indexes }: { indexes: Index[] }) {
  /** The text of each field has the number of its path, and for a bound also that bound's name. */
  const form = useKept<{ chosen: string; texts: Record<string, string> }>('query form', { chosen: '', texts: {} })
  const submitted = useKept<Search | undefined>('query', undefined)
  const { name, paths } = indexes.find((index) => index.name === form.value.chosen) ?? indexes[0]!
  const texts = name === form.value.chosen ? form.value.texts : {}
  const search = submitted.value?.name === name ? submitted.value : undefined
  const {
    value: result,
    error,
    isPending,
  } = useRequest<Result | undefined>(
    async () => search && { ...(await queryIndex(name, search.conditions, search.pageStarts.at(-1)?.cursor)), search },
    [search],
    useKept<Result | undefined>('query result', undefined),
  )
  // While another page of the same query loads, or if it fails, the last one stays.
  const page = result?.search.conditions === search?.conditions ? result : undefined
  const firstEmpty = paths.findIndex((_, i) => !texts[i])
  const boundPath = paths[firstEmpty]
  const field = (id: string, label: string) => (
    <TextField
      key={id}
      label={visibleText(label)}
      value={texts[id] ?? ''}
      onText={(text) => {
        form.value = { chosen: name, texts: { ...texts, [id]: text } }
      }}
    />
  )
  function submit(event: Event): void {
    event.preventDefault()
    const eq = paths.slice(0, boundPath === undefined ? undefined : firstEmpty).map((_, i) => asJson(texts[i]!))
    const conditions: Conditions = { eq: `[${eq}]` }
    for (const bound of Object.keys(bounds)) {
      const text = texts[`${firstEmpty} ${bound}`]
      if (text) conditions[bound] = bound === 'startsWith' ? JSON.stringify(text) : asJson(text)
    }
    submitted.value = { name, conditions, pageStarts: [] }
  }
  const starts = page?.search.pageStarts ?? []
  const turnTo = (pageStarts: Search['pageStarts']) => () => {
    submitted.value = { ...search!, pageStarts }
  }
  const nextOffset = (starts.at(-1)?.offset ?? 0) + (page?.records.length ?? 0)
  return (
    <Card title="Query" hint='Empty fields do not count. 42 is a number, and "42" a string.'>
      <form class="stack" onSubmit={submit}>
        <div class="row">
          <label>
            Index
            <select
              value={name}
              onChange={({ currentTarget }) => {
                form.value = { chosen: currentTarget.value, texts: {} }
                submitted.value = undefined
              }}
            >
              {indexes.map((index) => (
                <option key={index.name}>{index.name}</option>
              ))}
            </select>
          </label>
          {paths
            .slice(0, boundPath === undefined ? undefined : firstEmpty + 1)
            .map((path, i) => field(`${i}`, `${path} is`))}
        </div>
        {boundPath !== undefined && (
          <div class="row">
            {Object.entries(bounds).map(([bound, label]) => field(`${firstEmpty} ${bound}`, `${label} (${boundPath})`))}
          </div>
        )}
        <div class="row">
          <button type="submit" class="primary">
            Find
          </button>
        </div>
      </form>
      <ErrorNotice text={error} />
      <Pager
        status={page && `${positionText(page)}${page.hint === undefined ? '' : `. Hint: ${visibleText(page.hint)}.`}`}
        isLoading={search !== undefined && isPending}
        onPrevious={starts.length === 0 ? undefined : turnTo(starts.slice(0, -1))}
        onNext={
          page?.cursor === undefined ? undefined : turnTo([...starts, { cursor: page.cursor, offset: nextOffset }])
        }
      />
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

import { useState } from 'preact/hooks'
import { countOf } from '../../src/number-text.js'
import { ErrorNotice } from '../parts/card.js'
import { KeyText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'
import { findKeys, type KeySearchResult, type SearchPosition, slotCount } from './key-search.js'

interface Search {
  text: string
  /** Whether the user has asked for this search, and not only typed its text. */
  isSubmitted: boolean
  /** The start position of each page of results, from the second page to the current one. */
  pageStarts: SearchPosition[]
}

function statusOf({ keys, next, isTruncated, needsScan }: KeySearchResult): string {
  if (needsScan) return ''
  const count = countOf(keys.length, 'key')
  if (next === undefined) return count
  if (!isTruncated) return `${count}, and more`
  const share = next.slots && `, after ${Math.floor((100 * next.slots.first) / slotCount)} % of the bucket`
  return `${count} so far${share ?? ''}: Next searches on`
}

/**
 * A searchable, paginated list of keys. It reloads whenever `changes`, a count of the user's actions on records,
 * increases.
 */
export function KeyList({ chosen, changes }: { chosen: string | undefined; changes: number }) {
  const [search, setSearch] = useState<Search>({ text: '', isSubmitted: false, pageStarts: [] })
  const { text, isSubmitted, pageStarts } = search
  const { value: page, error } = useRequest(
    async () => ({ ...(await findKeys(text, isSubmitted, pageStarts.at(-1))), search }),
    [search, changes],
  )
  const isLoading = page?.search !== search
  function submit(event: Event): void {
    event.preventDefault()
    setSearch({ text, isSubmitted: true, pageStarts: [] })
  }
  return (
    <>
      <form class="key-search" onSubmit={submit}>
        <input
          type="search"
          aria-label="Prefix or pattern"
          placeholder="The start of a key, or user:*:name"
          autocapitalize="off"
          spellcheck={false}
          value={text}
          onInput={({ currentTarget }) => setSearch({ text: currentTarget.value, isSubmitted: false, pageStarts: [] })}
        />
        {page?.needsScan && <button type="submit">Search</button>}
      </form>
      <p class="hint key-search-hint" role="status">
        {page?.needsScan && 'Press Enter to find more. That scans multi-master keys, because they are not sorted.'}
      </p>
      <ErrorNotice text={error} />
      <ul class="keys" key={pageStarts.length}>
        {page?.keys.map((key) => (
          <li key={key}>
            <a href={linkTo('keys', key)} aria-current={key === chosen}>
              <KeyText of={key} />
            </a>
          </li>
        ))}
      </ul>
      <div class="row spread">
        <p class="hint" role="status">
          {page && (isLoading && isSubmitted ? 'Searching…' : statusOf(page))}
        </p>
        {(page?.next !== undefined || pageStarts.length > 0) && (
          <span class="row">
            <button
              type="button"
              disabled={pageStarts.length === 0}
              onClick={() => setSearch({ ...search, pageStarts: pageStarts.slice(0, -1) })}
            >
              Previous
            </button>
            <button
              type="button"
              disabled={page?.next === undefined}
              onClick={() => isLoading || setSearch({ ...search, pageStarts: [...pageStarts, page!.next!] })}
            >
              Next
            </button>
          </span>
        )}
      </div>
    </>
  )
}

import { useState } from 'preact/hooks'
import { countOf } from '../../src/number-text.js'
import { ErrorNotice } from '../parts/card.js'
import { KeyText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'
import { findKeys, type KeySearchResult, type SearchPosition } from './key-search.js'

interface Search {
  text: string
  /** The start position of each page of results, from the second page to the current one. */
  pageStarts: SearchPosition[]
}

function statusOf({ keys, next, isTruncated }: KeySearchResult): string {
  const count = countOf(keys.length, 'key')
  if (next === undefined) return count
  return isTruncated ? `${count} so far: Next searches on` : `${count}, and more`
}

/**
 * A searchable, paginated list of keys. It reloads whenever `changes`, a count of the user's actions on records,
 * increases.
 */
export function KeyList({ chosen, changes }: { chosen: string | undefined; changes: number }) {
  const [search, setSearch] = useState<Search>({ text: '', pageStarts: [] })
  const { text, pageStarts } = search
  const { value: page, error } = useRequest(
    async () => ({ ...(await findKeys(text, pageStarts.at(-1))), search }),
    [search, changes],
  )
  const isLoading = page?.search !== search
  function submit(event: Event): void {
    event.preventDefault()
    setSearch({ text, pageStarts: [] })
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
          onInput={({ currentTarget }) => setSearch({ text: currentTarget.value, pageStarts: [] })}
        />
      </form>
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
          {page && statusOf(page)}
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

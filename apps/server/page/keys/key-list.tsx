import { useState } from 'preact/hooks'
import { keyText } from '../../src/admin/live/update.js'
import { countOf } from '../../src/number-text.js'
import { ErrorNotice } from '../parts/card.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'
import { findKeys, type SearchPosition } from './key-search.js'

/**
 * A searchable, paginated list of keys. It reloads whenever `changes`, a count of the user's actions on records,
 * increases.
 */
export function KeyList({ chosen, changes }: { chosen: string | undefined; changes: number }) {
  // `pageStarts` holds the start position of each page of results, from the second page to the current one.
  const [{ text, pageStarts }, setSearch] = useState({ text: '', pageStarts: [] as SearchPosition[] })
  const { value: page, error } = useRequest(() => findKeys(text, pageStarts.at(-1)), [text, pageStarts, changes])
  return (
    <>
      <input
        type="search"
        aria-label="Prefix or pattern"
        placeholder="The start of a key, or user:*:name"
        autocapitalize="off"
        spellcheck={false}
        value={text}
        onInput={({ currentTarget }) => setSearch({ text: currentTarget.value, pageStarts: [] })}
      />
      <ErrorNotice text={error} />
      <ul class="keys" key={pageStarts.length}>
        {page?.keys.map((key) => (
          <li key={key}>
            <a href={linkTo('keys', key)} aria-current={key === chosen}>
              {keyText(key)}
            </a>
          </li>
        ))}
      </ul>
      <div class="row spread">
        <p class="hint" role="status">
          {page &&
            `${countOf(page.keys.length, 'key')}${page.next === undefined ? '' : page.isTruncated ? ' so far: Next searches on' : ', and more'}`}
        </p>
        {(page?.next !== undefined || pageStarts.length > 0) && (
          <span class="row">
            <button
              type="button"
              disabled={pageStarts.length === 0}
              onClick={() => setSearch({ text, pageStarts: pageStarts.slice(0, -1) })}
            >
              Previous
            </button>
            <button
              type="button"
              disabled={page?.next === undefined}
              onClick={() => setSearch({ text, pageStarts: [...pageStarts, page!.next!] })}
            >
              Next
            </button>
          </span>
        )}
      </div>
    </>
  )
}

import { countOf } from '../../src/number-text.js'
import { useLogin } from '../login/permissions.js'
import { ErrorNotice } from '../parts/card.js'
import { Pager } from '../parts/pager.js'
import { KeyText, visibleText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useKept } from '../shared-state.js'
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

/** The list is one stop of the Tab key, and the arrow keys move within it. */
function moveFocus(event: KeyboardEvent): void {
  const item = (event.currentTarget as HTMLElement).parentElement!
  const next = { ArrowUp: item.previousElementSibling, ArrowDown: item.nextElementSibling }[event.key]
  if (next === undefined) return
  event.preventDefault()
  next?.querySelector('a')?.focus()
}

/**
 * A searchable, paginated list of keys. It reloads whenever `changes`, a count of the user's actions on records,
 * increases.
 */
export function KeyList({ chosen, changes }: { chosen: string | undefined; changes: number }) {
  const { prefixes } = useLogin()
  const kept = useKept<Search>('key search', { text: prefixes[0] ?? '', pageStarts: [] })
  const { text, pageStarts } = kept.value
  const setSearch = (search: Search): void => {
    kept.value = search
  }
  const mayList = prefixes.some((prefix) => text.startsWith(prefix))
  const {
    value: page,
    error,
    isPending,
  } = useRequest(async () => (mayList ? findKeys(text, pageStarts.at(-1)) : undefined), [kept.value, changes, mayList])
  const tabStop = page?.keys.find((key) => key === chosen) ?? page?.keys[0]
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
      {!prefixes.includes('') && (
        <p class="hint">
          {prefixes.length === 0
            ? 'You may not list keys.'
            : `You may list the keys that start with ${prefixes.map(visibleText).join(' or ')}`}
        </p>
      )}
      <ErrorNotice text={error} />
      <ul class="keys" key={pageStarts.length}>
        {page?.keys.map((key) => (
          <li key={key}>
            <a
              href={linkTo('keys', key)}
              aria-current={key === chosen}
              tabIndex={key === tabStop ? 0 : -1}
              onKeyDown={moveFocus}
            >
              <KeyText of={key} />
            </a>
          </li>
        ))}
      </ul>
      <Pager
        status={page && statusOf(page)}
        isLoading={isPending}
        onPrevious={
          pageStarts.length === 0 ? undefined : () => setSearch({ text, pageStarts: pageStarts.slice(0, -1) })
        }
        onNext={page?.next && (() => setSearch({ text, pageStarts: [...pageStarts, page.next!] }))}
      />
    </>
  )
}

import { useState } from 'preact/hooks'
import { keyText } from '../../src/live/update.js'
import { countOf } from '../../src/number-text.js'
import { listKeys } from '../api.js'
import { Problem } from '../parts/card.js'
import { linkTo } from '../route.js'
import { useAnswer } from '../use-answer.js'

/** `changes`: the list is read again when it grows. */
export function KeyList({ chosen, changes }: { chosen: string | undefined; changes: number }) {
  // With the cursor of each page up to the one that is shown.
  const [{ prefix, cursors }, setSearch] = useState({ prefix: '', cursors: [] as string[] })
  const { value: page, error } = useAnswer(() => listKeys(prefix, cursors.at(-1)), [prefix, cursors, changes])
  return (
    <>
      <input
        type="search"
        aria-label="Prefix"
        placeholder="Keys that begin with…"
        autocapitalize="off"
        spellcheck={false}
        value={prefix}
        onInput={({ currentTarget }) => setSearch({ prefix: currentTarget.value, cursors: [] })}
      />
      <Problem text={error} />
      <ul class="keys" key={cursors.length}>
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
          {page && `${countOf(page.keys.length, 'key')}${page.cursor ? ', and more' : ''}`}
        </p>
        {(page?.cursor !== undefined || cursors.length > 0) && (
          <span class="row">
            <button
              type="button"
              disabled={cursors.length === 0}
              onClick={() => setSearch({ prefix, cursors: cursors.slice(0, -1) })}
            >
              Previous
            </button>
            <button
              type="button"
              disabled={page?.cursor === undefined}
              onClick={() => setSearch({ prefix, cursors: [...cursors, page!.cursor!] })}
            >
              Next
            </button>
          </span>
        )}
      </div>
    </>
  )
}

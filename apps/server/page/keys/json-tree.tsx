import { useMemo, useState } from 'preact/hooks'
import { countOf, countText } from '../../src/number-text.js'

const membersPerPage = 100
const shownCharsMax = 20_000

/** A JSON number kept as its source text, so that no digits are lost. */
class RawNumber extends String {}

/** Parses a JSON object or array for display. Returns `undefined` for any other text. */
function treeOf(text: string): unknown {
  try {
    if (!/^\s*[[{]/.test(text)) return undefined
    return JSON.parse(text, (_, value, context?: { source: string }) =>
      typeof value === 'number' ? new RawNumber(context?.source ?? value) : value,
    )
  } catch {
    return undefined
  }
}

const shortened = (text: string) =>
  text.length <= shownCharsMax
    ? text
    : `${text.slice(0, shownCharsMax)}… (${countText(text.length - shownCharsMax)} more characters)`

function Member({ name, value, openLevels }: { name?: string; value: unknown; openLevels: number }) {
  const [isOpen, setOpen] = useState(openLevels > 0)
  const [shown, setShown] = useState(membersPerPage)
  const label = name === undefined ? '' : `${name}: `
  if (typeof value === 'string')
    return (
      <div>
        {label}
        <span class="string">{shortened(JSON.stringify(value))}</span>
      </div>
    )
  if (typeof value !== 'object' || value === null || value instanceof RawNumber)
    return (
      <div>
        {label}
        <span class="literal">{String(value)}</span>
      </div>
    )
  const members = Object.entries(value)
  return (
    <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {label}
        <span class="hint">
          {Array.isArray(value) ? `[${countOf(members.length, 'item')}]` : `{${countOf(members.length, 'member')}}`}
        </span>
      </summary>
      {isOpen && (
        <div class="members">
          {members.slice(0, shown).map(([name, value]) => (
            <Member key={name} name={name} value={value} openLevels={members.length > 10 ? 0 : openLevels - 1} />
          ))}
          {members.length > shown && (
            <button type="button" onClick={() => setShown(shown + membersPerPage)}>
              Show more
            </button>
          )}
        </div>
      )}
    </details>
  )
}

/**
 * Shows a JSON object or array as a tree, even if a Redis client stored it as text. Any other value is shown as plain
 * text.
 */
export function JsonTree({ text }: { text: string }) {
  return useMemo(() => {
    const tree = treeOf(text)
    return <div class="value">{tree === undefined ? shortened(text) : <Member value={tree} openLevels={3} />}</div>
  }, [text])
}

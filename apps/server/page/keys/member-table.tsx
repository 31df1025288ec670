import type { MemberPage, MemberPreview } from '@caskade/engine/internal'
import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { countOf, countText } from '../../src/number-text.js'
import { readMembers } from '../api.js'
import { ErrorNotice } from '../parts/card.js'
import { useRequest } from '../use-request.js'
import { MemberText } from './member-text.js'

type Cell = (member: MemberPreview, rank: number) => ComponentChildren

const valueCell: Cell = ({ value }) => <MemberText bytes={value!} />
const fieldsCell: Cell = ({ fields = [], hasMoreFields }) => (
  <>
    <dl>
      {fields.map(({ field, value }, i) => (
        <div key={i}>
          <dt>
            <MemberText bytes={field} />
          </dt>
          <dd>
            <MemberText bytes={value} />
          </dd>
        </div>
      ))}
    </dl>
    {hasMoreFields && <i class="hint">… (shortened to the first {fields.length} fields)</i>}
  </>
)

/** The table columns of each collection type, by title. */
const columns: Record<MemberPage['type'], Record<string, Cell>> = {
  hash: { Field: ({ field }) => <MemberText bytes={field!} />, Value: valueCell },
  list: { Index: (_, rank) => rank, Element: valueCell },
  set: { Member: valueCell },
  zset: { Score: ({ score }) => score, Member: valueCell },
  stream: { ID: ({ id }) => id, Fields: fieldsCell },
}

function rangeText({ offset, members, size }: MemberPage): string {
  const total = countOf(size, 'member')
  if (members.length === size) return total
  if (offset === undefined) return `${members.length} of ${total}, unordered`
  return `${countText(offset + 1)}–${countText(offset + members.length)} of ${total}`
}

function Rows({ page }: { page: MemberPage }) {
  const cells = Object.entries(columns[page.type])
  const box = useRef<HTMLElement>(null)
  useLayoutEffect(() => void box.current!.scrollTo(0, 0), [page])
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section ref={box} class="member-table" aria-label="Members of the collection" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {cells.map(([title]) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {page.members.map((member, i) => (
            <tr key={i}>
              {cells.map(([title, cell]) => (
                <td key={title}>{cell(member, (page.offset ?? 0) + i)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

interface MemberTableProps {
  recordKey: string
  /** The collection's member count, shown in place of the table if the members cannot be read. */
  size: number
  /** Called after the node has returned another page of members. */
  onPageChange: () => void
}

/** The members of a collection, one page at a time. */
export function MemberTable({ recordKey, size, onPageChange }: MemberTableProps) {
  // The cursor is wrapped in an object, so that setting the same cursor again repeats the request.
  const [pageRequest, setPageRequest] = useState<{ cursor?: string }>({})
  const { value: page, error } = useRequest(() => readMembers(recordKey, pageRequest.cursor), [recordKey, pageRequest])
  const goToPage = (cursor: string | undefined) => setPageRequest({ cursor })
  useEffect(() => {
    if (page !== undefined && pageRequest.cursor !== undefined) onPageChange()
  }, [page])
  // Memoise the rows, because the enclosing `RecordCard` renders again with every status update from the node, once a
  // second.
  const rows = useMemo(() => page && page.size > 0 && <Rows page={page} />, [page])
  if (error !== undefined)
    return (
      <>
        <ErrorNotice text={error} />
        <div class="row spread">
          <p class="hint">{countOf(size, 'member')}</p>
          <button type="button" onClick={() => goToPage(pageRequest.cursor)}>
            Try again
          </button>
        </div>
      </>
    )
  if (page === undefined) return null
  if (page === null) return <p class="empty">This key no longer holds a collection.</p>
  return (
    <>
      {page.restarted && <p class="notice warning">The collection has changed, so this is its first page again.</p>}
      {rows}
      <div class="row spread">
        <p class="hint" role="status">
          {rangeText(page)}
        </p>
        {page.members.length < page.size && (
          <span class="row">
            <button type="button" disabled={page.previous === undefined} onClick={() => goToPage(page.previous)}>
              Previous
            </button>
            <button type="button" disabled={page.next === undefined} onClick={() => goToPage(page.next)}>
              Next
            </button>
          </span>
        )}
      </div>
    </>
  )
}

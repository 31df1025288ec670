import type { MemberPage, MemberPreview } from '@caskade/engine/internal'
import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { countOf, countText } from '../../src/number-text.js'
import { readMembers } from '../api/record-reads.js'
import { ErrorNotice } from '../parts/card.js'
import { Pager } from '../parts/pager.js'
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

interface PageRequest {
  cursor?: string
  /** The position at which the page begins, or with `isBack` ends, as counted from the pages before. */
  from: number
  isBack?: boolean
}

/** Returns the position of the page's first member. The node does not know it for sets and large hashes. */
function offsetOf({ offset, previous, next, members: { length }, size }: MemberPage, request: PageRequest): number {
  if (offset !== undefined || previous === undefined) return offset ?? 0
  const counted = request.isBack ? request.from - length : request.from
  return next === undefined ? size - length : Math.max(0, Math.min(counted, size - length))
}

function rangeText({ offset, members, size }: MemberPage, first: number): string {
  const total = countOf(size, 'member')
  if (members.length === size) return total
  const order = offset === undefined ? ', unordered' : ''
  return `${countText(first + 1)}–${countText(first + members.length)} of ${total}${order}`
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
  const [pageRequest, setPageRequest] = useState<PageRequest>({ from: 0 })
  const {
    value: page,
    error,
    isPending,
  } = useRequest(async () => {
    const read = await readMembers(recordKey, pageRequest.cursor)
    return read && { ...read, first: offsetOf(read, pageRequest) }
  }, [recordKey, pageRequest])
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
          <button type="button" onClick={() => setPageRequest({ ...pageRequest })}>
            Try again
          </button>
        </div>
      </>
    )
  if (page === undefined) return null
  if (page === null) return <p class="empty">This key no longer holds a collection.</p>
  const { previous, next, first, members } = page
  return (
    <>
      {page.restarted && <p class="notice warning">The collection has changed, so this is its first page again.</p>}
      {rows}
      <Pager
        status={rangeText(page, first)}
        isLoading={isPending}
        onPrevious={previous ? () => setPageRequest({ cursor: previous, from: first, isBack: true }) : undefined}
        onNext={next ? () => setPageRequest({ cursor: next, from: first + members.length }) : undefined}
      />
    </>
  )
}

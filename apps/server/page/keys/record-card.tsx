import { useState } from 'preact/hooks'
import { keyText } from '../../src/admin/live/update.js'
import { durationText } from '../../src/number-text.js'
import { explainKey, readMembers, readRecord } from '../api/record-reads.js'
import { deleteRecord, saveRecord } from '../api/record-writes.js'
import type { Sibling } from '../api/value-encoding.js'
import { useLogin } from '../login/permissions.js'
import { Card, ErrorNotice, PropertyList } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { KeyReplicas } from '../parts/key-replicas.js'
import { visibleText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'
import { JsonTree } from './json-tree.js'
import { MemberTable } from './member-table.js'
import { RecordForm, typeNames } from './record-form.js'
import { Siblings } from './siblings.js'

interface RecordCardProps {
  recordKey: string
  /** Current time on the node's clock, in milliseconds since the epoch. */
  now: number
  /**
   * Called with a status message after the user saves, deletes, cancels or reloads. The parent then recreates the card.
   */
  onDone: (message: string) => void
}

const expiryText = (leftMs: number) => (leftMs > 0 ? `in ${durationText(leftMs)}` : 'it has expired')

export function RecordCard({ recordKey: key, now, onDone }: RecordCardProps) {
  const { mayWrite } = useLogin()
  const [isEditing, setEditing] = useState(false)
  // Counts how often the user has paged through a collection's members. Each time, the record is read again, since the
  // key may have changed or expired.
  const [pageChanges, setPageChanges] = useState(0)
  const { value: record, error } = useRequest(() => readRecord(key), [key, pageChanges])
  // If reading the record fails, try to read the key as a collection: a user without permission for GET may still be
  // allowed to read its members.
  const { value: firstPage } = useRequest(async () => (error === undefined ? null : readMembers(key)), [key, error])
  const collection = error === undefined ? record?.collection : firstPage
  const { value: explanation } = useRequest(() => explainKey(key), [key, now])
  const title = keyText(key)
  if (record && isEditing)
    return (
      <Card title={title}>
        <RecordForm
          existing={{ ...record, key }}
          now={now}
          onSaved={(outcome) => onDone(outcome)}
          onCancel={() => onDone('')}
        />
      </Card>
    )
  const keep = (sibling: Sibling) => saveRecord(key, sibling, record!, { expiresAt: sibling.expiresAt })
  const actions = (
    <>
      {record && mayWrite && !record.collection && (
        <button type="button" class="primary" onClick={() => setEditing(true)}>
          {record.siblings ? 'Merge' : 'Edit'}
        </button>
      )}
      <button type="button" onClick={() => onDone('')}>
        Reload
      </button>
      {record && mayWrite && (
        <ConfirmButton
          label="Delete"
          title={`Delete ${visibleText(title)}`}
          consequence="It is removed from all nodes. This cannot be undone."
          action={() => deleteRecord(key, record)}
          onDone={onDone}
        />
      )}
    </>
  )
  return (
    <Card title={title} actions={actions}>
      {collection ? (
        <MemberTable
          recordKey={key}
          size={collection.size}
          onPageChange={() => record && setPageChanges(pageChanges + 1)}
        />
      ) : (
        <ErrorNotice text={error} />
      )}
      {record === null && <p class="empty">There is no record with this key.</p>}
      {record && (
        <>
          {record.collection ? null : record.siblings ? (
            <Siblings siblings={record.siblings} now={now} keep={mayWrite ? keep : undefined} onKept={onDone} />
          ) : (
            <JsonTree text={record.text} />
          )}
          <PropertyList
            properties={{
              Type: record.collection?.type ?? typeNames[record.type],
              Version: record.version,
              Written: record.timestamp && `${durationText(now - record.timestamp)} ago`,
              Expires: record.expiresAt === undefined ? 'never' : expiryText(record.expiresAt - now),
            }}
          />
          <div class="row spread">
            <h3>Where it is</h3>
            <a href={linkTo('ring', key)}>Show it on the ring</a>
          </div>
          {explanation && <KeyReplicas explanation={explanation} />}
        </>
      )}
    </Card>
  )
}

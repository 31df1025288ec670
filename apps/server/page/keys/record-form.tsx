import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { editedText, shownText } from '../../src/admin/live/edited-text.js'
import { keyText } from '../../src/admin/live/update.js'
import { readRecord, type StoredRecord } from '../api/record-reads.js'
import { Conflict, saveRecord } from '../api/record-writes.js'
import type { Value } from '../api/value-encoding.js'
import { Button } from '../parts/button.js'
import { ErrorNotice } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { TextField } from '../parts/text-field.js'
import { visibleText } from '../parts/visible-text.js'
import { useAction } from '../use-request.js'
import { JsonTree } from './json-tree.js'
import { Siblings } from './siblings.js'

export const typeNames = { text: 'Text', json: 'JSON', base64: 'Bytes in base64' }

interface RecordFormProps {
  /** The record to edit. Without one, the form creates a new record. */
  existing?: StoredRecord & { key: string }
  /** Current time on the node's clock, in milliseconds since the epoch. */
  now: number
  onSaved: (outcome: string, key: string) => void
  onCancel: () => void
}

/** Shows what a save would replace, after a conflict. */
function Reloaded({ record }: { record: StoredRecord | null }) {
  if (record === null) return <p class="notice">This key has no record now. Saving creates it again.</p>
  return (
    <>
      <p class="notice">Saving replaces the {record.collection?.type ?? 'value'} that the key has now.</p>
      {!record.collection && !record.siblings && <JsonTree text={record.text} />}
    </>
  )
}

export function RecordForm({ existing, now, onSaved, onCancel }: RecordFormProps) {
  const form = useRef<HTMLFormElement>(null)
  const [name, setName] = useState('')
  const [type, setType] = useState(existing?.type ?? 'text')
  const [text, setText] = useState(existing?.text ?? '')
  const [expiry, setExpiry] = useState(existing?.expiresAt === undefined ? 'never' : 'keep')
  const [seconds, setSeconds] = useState('3600')
  /** The record that a save replaces, if the user has read it again after a conflict. */
  const [reloaded, setReloaded] = useState<StoredRecord | null>()
  const [conflict, setConflict] = useState<string>()
  const key = existing?.key ?? encodeURIComponent(name)
  const replaced = reloaded === undefined ? existing : reloaded
  const { isPending, error, run } = useAction(existing ? 'Reload the key' : `Save ${name}`)
  useLayoutEffect(() => form.current!.querySelector<HTMLElement>('input, textarea')!.focus(), [])

  const save = (): Promise<string> =>
    saveRecord(key, { type, text }, replaced ?? { version: 0 }, {
      ...(expiry === 'keep' && { expiresAt: replaced?.expiresAt }),
      ...(expiry === 'after' && { ttlSeconds: Number(seconds) }),
    })
  function submit(event: Event): void {
    event.preventDefault()
    if (existing === undefined) run(save, (outcome) => onSaved(outcome, key))
  }
  async function reload(): Promise<string> {
    const record = await readRecord(key)
    setReloaded(record)
    setConflict(undefined)
    if (expiry === 'keep' && record?.expiresAt === undefined) setExpiry('never')
    return ''
  }
  /** A conflict closes the dialog, because the user resolves it in the form. */
  function showsInForm(failure: Error): boolean {
    if (failure instanceof Conflict) setConflict(failure.message)
    return failure instanceof Conflict
  }
  return (
    <form ref={form} class="stack" onSubmit={submit}>
      {reloaded !== undefined && <Reloaded record={reloaded} />}
      {replaced?.siblings && <Siblings siblings={replaced.siblings} now={now} />}
      {existing === undefined && <TextField label="Key" required value={name} onText={setName} />}
      <label>
        Value
        <textarea
          rows={8}
          spellcheck={false}
          value={shownText(text)}
          onInput={({ currentTarget }) => setText(editedText(text, currentTarget.value))}
        />
      </label>
      <div class="row">
        <label>
          Type
          <select value={type} onChange={({ currentTarget }) => setType(currentTarget.value as Value['type'])}>
            {Object.entries(typeNames).map(([value, name]) => (
              <option key={value} value={value}>
                {name}
              </option>
            ))}
          </select>
        </label>
        <label>
          Expires
          <select value={expiry} onChange={({ currentTarget }) => setExpiry(currentTarget.value)}>
            {replaced?.expiresAt !== undefined && <option value="keep">As before</option>}
            <option value="never">Never</option>
            <option value="after">After some time</option>
          </select>
        </label>
        {expiry === 'after' && (
          <label>
            Seconds
            <input
              type="number"
              required
              min="1"
              value={seconds}
              onInput={({ currentTarget }) => setSeconds(currentTarget.value)}
            />
          </label>
        )}
      </div>
      <ErrorNotice text={error ?? conflict} />
      <div class="row">
        {existing === undefined ? (
          <Button type="submit" class="primary" isDisabled={isPending}>
            {isPending ? 'Saving…' : 'Save'}
          </Button>
        ) : (
          <ConfirmButton
            label="Save"
            variant="primary"
            title={`Replace the ${replaced?.siblings ? 'siblings' : 'value'} of ${visibleText(keyText(key))}`}
            consequence={replaced?.siblings ? 'Their values are not kept.' : 'The old value is not kept.'}
            action={save}
            onDone={(outcome) => onSaved(outcome, key)}
            takesError={showsInForm}
          />
        )}
        {conflict !== undefined && (
          <Button isDisabled={isPending} onClick={() => run(reload)}>
            Reload, and keep my text
          </Button>
        )}
        <Button isDisabled={isPending} onClick={onCancel}>
          Cancel
        </Button>
      </div>
    </form>
  )
}

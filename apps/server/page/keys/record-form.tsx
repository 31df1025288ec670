import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { editedText, shownText } from '../../src/admin/live/edited-text.js'
import { type StoredRecord, type Value, writeRecord } from '../api.js'
import { ErrorNotice } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'

export const typeNames = { text: 'Text', json: 'JSON', base64: 'Bytes in base64' }

interface RecordFormProps {
  /** The record to edit. Without one, the form creates a new record. */
  existing?: StoredRecord & { key: string }
  onSaved: (key: string) => void
  onCancel: () => void
}

export function RecordForm({ existing, onSaved, onCancel }: RecordFormProps) {
  const form = useRef<HTMLFormElement>(null)
  const [name, setName] = useState('')
  const [type, setType] = useState(existing?.type ?? 'text')
  const [text, setText] = useState(existing?.text ?? '')
  const [expiry, setExpiry] = useState(existing?.expiresAt === undefined ? 'never' : 'keep')
  const [seconds, setSeconds] = useState('3600')
  const [error, setError] = useState<string>()
  useLayoutEffect(() => form.current!.querySelector<HTMLElement>('input, textarea')!.focus(), [])

  async function save(): Promise<void> {
    const key = existing?.key ?? encodeURIComponent(name)
    await writeRecord(
      key,
      { type, text },
      {
        expected: existing ?? { version: 0 },
        ...(expiry === 'keep' && { expiresAt: existing?.expiresAt }),
        ...(expiry === 'after' && { ttlSeconds: Number(seconds) }),
      },
    )
    onSaved(key)
  }
  function submit(event: Event): void {
    event.preventDefault()
    if (existing === undefined) save().catch(({ message }) => setError(message))
  }
  return (
    <form ref={form} class="stack" onSubmit={submit}>
      {existing === undefined && (
        <label>
          Key
          <input
            required
            autocapitalize="off"
            spellcheck={false}
            value={name}
            onInput={({ currentTarget }) => setName(currentTarget.value)}
          />
        </label>
      )}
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
            {existing?.expiresAt !== undefined && <option value="keep">As before</option>}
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
      <ErrorNotice text={error} />
      <div class="row">
        {existing === undefined ? (
          <button type="submit" class="primary">
            Save
          </button>
        ) : (
          <ConfirmButton
            label="Save"
            variant="primary"
            question={existing.siblings ? 'Replace the siblings?' : 'Replace the value?'}
            consequence={existing.siblings ? 'Their values are not kept.' : 'The old value is not kept.'}
            action={save}
          />
        )}
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </div>
    </form>
  )
}

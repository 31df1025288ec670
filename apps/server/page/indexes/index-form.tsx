import { useState } from 'preact/hooks'
import { createIndex } from '../api/indexes.js'
import { Button } from '../parts/button.js'
import { ErrorNotice } from '../parts/card.js'
import { TextField } from '../parts/text-field.js'
import { useAction } from '../use-request.js'

const pathsMax = 4

/** `onDone` gets the outcome, or the empty string if the user cancels. */
export function IndexForm({ onDone }: { onDone: (outcome: string) => void }) {
  const [name, setName] = useState('')
  const [prefix, setPrefix] = useState('')
  const [paths, setPaths] = useState<string[]>(Array(pathsMax).fill(''))
  const { isPending, error, run } = useAction(`Create the index ${name}`)
  function submit(event: Event): void {
    event.preventDefault()
    run(() => createIndex(name.trim(), prefix, paths.map((path) => path.trim()).filter(Boolean)), onDone)
  }
  return (
    <form class="stack" aria-label="New index" onSubmit={submit}>
      <div class="row">
        <TextField label="Name" placeholder="by-customer" required value={name} onText={setName} />
        <TextField label="Only keys that start with" placeholder="order:" value={prefix} onText={setPrefix} />
        {paths.slice(0, paths.findLastIndex(Boolean) + 2).map((path, i) => (
          <TextField
            key={i}
            label={`Field ${i + 1}`}
            placeholder={i === 0 ? 'customer.id' : 'optional'}
            required={i === 0}
            value={path}
            onText={(text) => setPaths(paths.with(i, text))}
          />
        ))}
      </div>
      <ErrorNotice text={error} />
      <div class="row">
        <Button type="submit" class="primary" isDisabled={isPending}>
          {isPending ? 'Creating…' : 'Create'}
        </Button>
        <Button isDisabled={isPending} onClick={() => onDone('')}>
          Cancel
        </Button>
      </div>
    </form>
  )
}

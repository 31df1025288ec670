import { useState } from 'preact/hooks'
import type { PageLogin } from '../../src/admin/live/update.js'
import { readLogin } from '../api/node.js'
import { hasCode } from '../api/request.js'
import { base64Of } from '../api/value-encoding.js'
import { Button } from '../parts/button.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { TextField } from '../parts/text-field.js'
import { useAction } from '../use-request.js'
import { setSession } from './session.js'

/** Whether the node has taken the name for that of `default`, because it has no such user. */
export const isUnknownUser = (name: string | undefined, login: PageLogin): boolean =>
  login.name === 'default' && (name || 'default') !== 'default'

async function logIn(name: string, password: string): Promise<string> {
  const authorization = `Basic ${base64Of(new TextEncoder().encode(`${name}:${password}`))}`
  const login = await readLogin(authorization).catch((error: unknown) => {
    if (!hasCode(error, 'CASKADE_UNAUTHORIZED')) throw error
  })
  if (!login || isUnknownUser(name, login)) throw new Error('The user name or the password is wrong.')
  setSession({ name, authorization })
  return ''
}

export function LoginForm({ reason }: { reason: string | undefined }) {
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const action = useAction('Log in')
  function submit(event: Event): void {
    event.preventDefault()
    action.run(() => logIn(name.trim(), password))
  }
  return (
    <div class="login">
      <Card title="Log in" hint="With the password of the node, leave the user name empty.">
        {reason && action.error === undefined && (
          <p class="notice" role="status">
            {reason}
          </p>
        )}
        <form class="stack" onSubmit={submit}>
          <TextField label="User name" autocomplete="username" value={name} onText={setName} />
          <TextField
            label="Password"
            type="password"
            autocomplete="current-password"
            value={password}
            onText={setPassword}
          />
          <ErrorNotice text={action.error} />
          <Button type="submit" class="primary" isDisabled={action.isPending}>
            {action.isPending ? 'Logging in…' : 'Log in'}
          </Button>
        </form>
      </Card>
    </div>
  )
}

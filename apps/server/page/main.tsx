import './base.css'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import type { PageLogin } from '../src/admin/live/update.js'
import { readLogin } from './api/node.js'
import { ChangesView } from './changes/changes-view.js'
import icon from './icon.svg'
import { IndexesView } from './indexes/indexes-view.js'
import { KeysView } from './keys/keys-view.js'
import { useLive } from './live.js'
import { isUnknownUser, LoginForm } from './login/login-form.js'
import { Login } from './login/permissions.js'
import { endSession, session } from './login/session.js'
import { LogsView } from './logs/logs-view.js'
import { NowView } from './now/now-view.js'
import { HealthLine } from './parts/health-line.js'
import { LateOutcomes } from './parts/late-outcomes.js'
import { ThemeButton } from './parts/theme-button.js'
import { RingView } from './ring/ring-view.js'
import { linkTo, useRoute } from './route.js'
import { useKept, useShared } from './shared-state.js'
import { StorageView } from './storage/storage-view.js'
import { useRequest } from './use-request.js'

const views = [
  { name: 'now', title: 'Now', View: NowView },
  { name: 'ring', title: 'Ring', View: RingView },
  { name: 'keys', title: 'Keys', View: KeysView },
  { name: 'indexes', title: 'Indexes', View: IndexesView },
  { name: 'changes', title: 'Changes', View: ChangesView },
  { name: 'storage', title: 'Storage', View: StorageView },
  { name: 'logs', title: 'Logs', View: LogsView },
]

const Brand = () => (
  <span class="brand">
    <img src={icon} alt="" width="26" height="26" />
    Caskade
  </span>
)

function LoginPage({ reason }: { reason: string | undefined }) {
  useEffect(() => {
    document.title = 'Log in · Caskade'
  }, [])
  return (
    <>
      <header class="top spread">
        <Brand />
        <ThemeButton />
      </header>
      <main>
        <h1 class="unseen">Caskade</h1>
        <LoginForm reason={reason} />
      </main>
    </>
  )
}

function Views() {
  const { live, isDisconnected } = useLive()
  // The login is checked every few seconds, because the user may change while the stream of updates stays open.
  const { value: login } = useRequest(
    () => readLogin(),
    [Math.floor((live?.at ?? 0) / 3000), isDisconnected],
    useKept<PageLogin | undefined>('login', undefined),
  )
  const { name: userName, authorization } = session.value
  useEffect(() => {
    if (login && isUnknownUser(userName, login)) endSession(`The user ${userName} no longer exists.`)
  }, [login])
  const route = useRoute()
  const view = views.find(({ name }) => name === route.view) ?? views[0]!
  const warnings = live?.warnings.filter(({ isOver }) => !isOver).length ?? 0
  useEffect(() => {
    document.title = `${view.title} · Caskade`
  }, [view])
  return (
    <Login.Provider value={login}>
      <header class="top">
        <Brand />
        <nav aria-label="Views">
          {views.map(({ name, title }) => (
            <a key={name} href={linkTo(name)} aria-current={name === view.name ? 'page' : undefined}>
              {title} {name === 'logs' && warnings > 0 && <span class="badge warning">{warnings}</span>}
            </a>
          ))}
        </nav>
        <span class="source hint">{live !== undefined && !isDisconnected && `Live from node ${live.self}`}</span>
        {login && (login.hasOthers || authorization) && (
          <span class="hint">
            {login.name}
            {!login.mayWrite && ' (read-only)'}{' '}
            <button type="button" onClick={() => endSession(authorization ? 'You have logged out.' : '')}>
              {authorization ? 'Log out' : 'Change user'}
            </button>
          </span>
        )}
        <ThemeButton />
      </header>
      <main class="stack">
        <h1 class="unseen">{view.title}</h1>
        {login?.mayLook === false ? (
          <p class="notice bad">The user {login.name} lacks the right +info, which this page needs.</p>
        ) : (
          <HealthLine live={live} isDisconnected={isDisconnected} />
        )}
        <LateOutcomes />
        {live !== undefined && login !== undefined && (
          <div class={isDisconnected ? 'stack stale' : 'stack'}>
            <view.View live={live} />
          </div>
        )}
      </main>
    </Login.Provider>
  )
}

function Page() {
  const { isEnded, reason } = useShared(session)
  return isEnded ? <LoginPage reason={reason} /> : <Views />
}

render(<Page />, document.getElementById('page')!)

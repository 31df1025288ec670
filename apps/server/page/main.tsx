import './base.css'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import { readLogin } from './api.js'
import { ChangesView } from './changes/changes-view.js'
import icon from './icon.svg'
import { IndexesView } from './indexes/indexes-view.js'
import { KeysView } from './keys/keys-view.js'
import { useLive } from './live.js'
import { Login } from './login.js'
import { LogsView } from './logs/logs-view.js'
import { NowView } from './now/now-view.js'
import { HealthLine } from './parts/health-line.js'
import { ThemeButton } from './parts/theme-button.js'
import { RingView } from './ring/ring-view.js'
import { linkTo, useRoute } from './route.js'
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

function Page() {
  const { live, isDisconnected } = useLive()
  // Reload the login every ten seconds, because permissions may change while the page is open.
  const { value: login } = useRequest(readLogin, [Math.floor((live?.at ?? 0) / 10_000), isDisconnected])
  const route = useRoute()
  const view = views.find(({ name }) => name === route.view) ?? views[0]!
  const warnings = live?.warnings.length ?? 0
  useEffect(() => {
    document.title = `${view.title} · Caskade`
  }, [view])
  return (
    <Login.Provider value={login}>
      <header class="top">
        <span class="brand">
          <img src={icon} alt="" width="26" height="26" />
          Caskade
        </span>
        <nav aria-label="Views">
          {views.map(({ name, title }) => (
            <a key={name} href={linkTo(name)} aria-current={name === view.name ? 'page' : undefined}>
              {title} {name === 'logs' && warnings > 0 && <span class="badge warning">{warnings}</span>}
            </a>
          ))}
        </nav>
        <span class="source hint">{live !== undefined && !isDisconnected && `Live from node ${live.self}`}</span>
        {login?.hasOthers && (
          <span class="hint">
            {login.name}
            {!login.mayWrite && ' (read-only)'} <a href={`?not=${encodeURIComponent(login.name)}`}>Change user</a>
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
        {live !== undefined && (
          <div class={isDisconnected ? 'stack stale' : 'stack'}>
            <view.View live={live} />
          </div>
        )}
      </main>
    </Login.Provider>
  )
}

render(<Page />, document.getElementById('page')!)

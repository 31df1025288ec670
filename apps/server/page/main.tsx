import './base.css'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import icon from './icon.svg'
import { KeysView } from './keys/keys-view.js'
import { useLive } from './live.js'
import { LogsView } from './logs/logs-view.js'
import { NowView } from './now/now-view.js'
import { HealthLine } from './parts/health-line.js'
import { ThemeButton } from './parts/theme-button.js'
import { RingView } from './ring/ring-view.js'
import { linkTo, useRoute } from './route.js'
import { StorageView } from './storage/storage-view.js'

const views = [
  { name: 'now', title: 'Now', View: NowView },
  { name: 'ring', title: 'Ring', View: RingView },
  { name: 'keys', title: 'Keys', View: KeysView },
  { name: 'storage', title: 'Storage', View: StorageView },
  { name: 'logs', title: 'Logs', View: LogsView },
]

function Page() {
  const { live, isLost } = useLive()
  const route = useRoute()
  const view = views.find(({ name }) => name === route.view) ?? views[0]!
  const warnings = live?.warnings.length ?? 0
  useEffect(() => {
    document.title = `${view.title} · Caskade`
  }, [view])
  return (
    <>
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
        <span class="source hint">{live !== undefined && !isLost && `Live from node ${live.self}`}</span>
        <ThemeButton />
      </header>
      <main class="stack">
        <h1 class="unseen">{view.title}</h1>
        <HealthLine live={live} isLost={isLost} />
        {live !== undefined && (
          <div class={isLost ? 'stack stale' : 'stack'}>
            <view.View live={live} />
          </div>
        )}
      </main>
    </>
  )
}

render(<Page />, document.getElementById('page')!)

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import type { Terminal } from '@xterm/headless'
import { Redis } from 'ioredis'
import { button, card, confirm, desktop, hasChromium, phone, showView, startBrowser } from './browser.js'
import { startDemo } from './demo-process.js'
import { watchInTerminal } from './watch-terminal.js'

const usage = `npm run -s pictures -- [--all DIRECTORY]

Makes the pictures in docs/pictures: starts the demo, puts load on it, and kills a node. Needs /usr/bin/chromium (or its
path in CHROMIUM) and the command script. The page uses the font Inter if it is installed.

  --all DIRECTORY   also writes each view there: dark and light, wide and at the width of a phone
`
const { values } = parseArgs({ options: { all: { type: 'string' }, help: { type: 'boolean' } } })
if (values.help || !hasChromium) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}
const pathOf = (name: string) => fileURLToPath(new URL(`../../../docs/pictures/${name}.png`, import.meta.url))

function startLoad(port: number): Disposable {
  const redis = new Redis(port, { enableAutoPipelining: true })
  const timer = setInterval(() => {
    for (let i = 0; i < 30 + 10 * Math.sin(Date.now() / 2500); i++) {
      const id = 1 + Math.floor(500 * Math.random() ** 4)
      const user = {
        id,
        plan: 'team',
        verified: true,
        cart: Array.from({ length: 1 + Math.floor(id < 100 ? id : 1.012 ** id) }, (_, n) => `item-${n}`),
      }
      const reply =
        Math.random() < 0.3 ? redis.set(`user:${id}`, JSON.stringify(user), 'EX', 3600) : redis.get(`user:${id}`)
      // Some writes fail when the node is killed.
      reply.catch(() => {})
    }
  }, 25)
  return {
    [Symbol.dispose]() {
      clearInterval(timer)
      redis.disconnect()
    },
  }
}

/** Each line has one style. */
function terminalHtml({ buffer, rows, cols }: Terminal): string {
  const colors: Record<number, string> = { 1: '#ff8f98', 2: '#58d6a3', 3: '#f5c065', 6: '#6fd0f0' }
  const lines = Array.from({ length: rows }, (_, y) => {
    const line = buffer.active.getLine(y)!
    const cell = line.getCell(0)!
    const color = colors[cell.getFgColor()] ?? (cell.isDim() ? '#8b94a8' : '#e9ecf3')
    const text = line.translateToString().replaceAll('&', '&amp;').replaceAll('<', '&lt;')
    return `<div style="color: ${color}; font-weight: ${cell.isBold() ? 700 : 400}">${text}</div>`
  })
  return `<pre style="width: ${cols}ch; padding: 20px; background: #161a24; font: 14px/1.4 monospace">${lines.join('')}</pre>`
}

await using demo = await startDemo('strong', [7379, 7380, 7381])
await using browser = await startBrowser()
const page = await browser.newPage({ viewport: desktop })
page.setDefaultTimeout(120_000)
const shoot = (path: string) => page.screenshot({ path, fullPage: true, animations: 'disabled' })

async function shootVariants(name: string): Promise<void> {
  if (values.all === undefined) return
  for (const [width, viewport] of Object.entries({ phone, desktop }))
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.setViewportSize(viewport)
      await page.emulateMedia({ colorScheme })
      // Charts take the colors of the theme with the next update.
      if (name === 'now') await sleep(1200)
      await shoot(join(values.all, `${name}-${width}-${colorScheme}.png`))
    }
}

await page.goto(`${demo.url}/#/ring`)
await card(page, 'Health').getByText('Any one node can fail').waitFor()
await card(page, 'Nodes')
  .getByText(/Leads 34\d/)
  .nth(2)
  .waitFor()
using _load = startLoad(demo.respPort)
await using watch = watchInTerminal(demo.url, 114, 28)
await sleep(4000)
await page.goto(demo.url)
await button(page, 'Send example requests').click()
await sleep(21_000)
await shoot(pathOf('now'))
await shootVariants('now')

await showView(page, 'Keys')
await page.getByLabel('Prefix').fill('user:1')
await card(page, 'Find keys').getByText('user:1', { exact: true }).click()
await page.getByText('hashes to').waitFor()
await shoot(pathOf('keys'))
await shootVariants('keys')

await page.getByText('Show it on the ring').click()
await page.emulateMedia({ colorScheme: 'dark' })
await confirm(page, 'Kill node 3')
await card(page, 'Health')
  .getByText(/dead for [4-9] s/)
  .waitFor()
const screen = terminalHtml(watch.terminal)
await shoot(pathOf('ring'))
await card(page, 'What happened').getByText('Node 3 is back').waitFor()
for (const view of ['Ring', 'Storage', 'Logs']) {
  await showView(page, view)
  await shootVariants(view.toLowerCase())
}

await page.goto('about:blank')
await page.setContent(screen)
await page.locator('pre').screenshot({ path: pathOf('status-watch') })

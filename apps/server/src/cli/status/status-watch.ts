import { setTimeout as sleep } from 'node:timers/promises'
import { ReadStream } from 'node:tty'
import type { Update } from '../../admin/live/update.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { ConnectionError } from '../exit-code.js'
import { screenLines } from './status-screen.js'

/**
 * Escape sequences that switch to the alternate screen, hide the cursor and disable line wrapping. `leave` reverses
 * them.
 */
const enter = '\x1b[?1049h\x1b[?25l\x1b[?7l'
const leave = '\x1b[?7h\x1b[?25h\x1b[?1049l'
const clear = '\x1b[2J'
const ctrlC = '\x03'
const trendUpdates = 30
const retryMs = 1000

/** Shows a full-screen view of the cluster until q or Ctrl-C. Only changed lines are redrawn, which avoids flicker. */
export async function watchOnScreen(client: NodeClient, { out, input }: CommandContext): Promise<void> {
  let updates: Update[] = []
  const connection: { problem?: string } = {}
  let shown: string[] = []
  const draw = () => {
    const size = { columns: out.columns || 80, rows: out.rows || 24 }
    const lines = screenLines({
      url: client.url.origin,
      updates,
      problem: connection.problem,
      ...size,
      hasColors: out.hasColors?.() === true,
    })
    let text = shown.length === 0 ? clear : ''
    for (let i = 0; i < Math.max(lines.length, shown.length); i++)
      if (lines[i] !== shown[i]) text += `\x1b[${i + 1}H\x1b[K${lines[i] ?? ''}`
    out.write(text)
    shown = lines
  }
  const drawAll = () => {
    shown = []
    draw()
  }
  const quit = new AbortController()
  const { signal } = quit
  const onSignal = () => quit.abort()
  const keyboard = input instanceof ReadStream ? input : undefined
  keyboard?.setRawMode(true).on('data', (typed) => (typed.includes('q') || typed.includes(ctrlC)) && quit.abort())
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal).on('SIGWINCH', drawAll)
  out.write(enter)
  try {
    while (!signal.aborted) {
      try {
        await client.listen('/page/events', signal, (data) => {
          updates = [...updates, JSON.parse(data)].slice(-trendUpdates)
          connection.problem = undefined
          draw()
        })
      } catch (error) {
        if (!(error instanceof ConnectionError)) throw error
        connection.problem = error.message
        if (!signal.aborted) draw()
      }
      await sleep(retryMs, undefined, { signal }).catch(() => {})
    }
  } finally {
    out.write(leave)
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal).off('SIGWINCH', drawAll)
    keyboard?.setRawMode(false).pause()
  }
}

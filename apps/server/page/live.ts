import { useEffect, useState } from 'preact/hooks'
import type { Ring, Update } from '../src/admin/live/update.js'
import { urlOf } from './api.js'

export interface LiveState extends Update {
  ring: Ring
  /** Operation rates and latencies of the last two minutes, oldest first. */
  history: Pick<Update, 'at' | 'byKind'>[]
}

const historyMs = 120_000
/** The admin page reconnects if the node sends no status update within this time. */
const idleTimeoutMs = 6000

function withUpdate(before: LiveState | undefined, update: Update): LiveState {
  const { at, byKind, ring = before!.ring } = update
  // Leave the first update out of the chart history: the nodes only start measuring when it is requested.
  const history =
    before === undefined ? [] : [...before.history.filter((each) => each.at > at - historyMs), { at, byKind }]
  return { ...update, ring, history }
}

/**
 * Subscribes to the node's stream of status updates, and returns the latest state. While the browser tab is hidden, the
 * stream is closed, so that it causes no load.
 */
export function useLive(): { live: LiveState | undefined; isDisconnected: boolean } {
  const [live, setLive] = useState<LiveState>()
  const [isDisconnected, setDisconnected] = useState(false)
  useEffect(() => {
    let events: EventSource | undefined
    let timer: number | undefined
    const resetIdleTimer = () => {
      clearTimeout(timer)
      timer = window.setTimeout(() => {
        setDisconnected(true)
        connect()
      }, idleTimeoutMs)
    }
    const connect = () => {
      events?.close()
      clearTimeout(timer)
      if (document.hidden) return
      events = new EventSource(urlOf('page/events'))
      events.onerror = () => setDisconnected(true)
      events.onmessage = ({ data }) => {
        setLive((before) => withUpdate(before, JSON.parse(data)))
        setDisconnected(false)
        resetIdleTimer()
      }
      resetIdleTimer()
    }
    connect()
    document.addEventListener('visibilitychange', connect)
  }, [])
  return { live, isDisconnected }
}

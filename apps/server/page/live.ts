import { useEffect, useState } from 'preact/hooks'
import type { Ring, Update } from '../src/admin/live/update.js'
import { keepFollowing, streamLines } from './api/request.js'
import { isHidden, useShared } from './shared-state.js'

export interface LiveState extends Update {
  ring: Ring
  /** Operation rates and latencies of the last two minutes, oldest first. */
  history: Pick<Update, 'at' | 'byKind'>[]
}

const historyMs = 120_000
/** The admin page reconnects if the node sends no status update within this time. */
const idleTimeoutMs = 6000
const dataField = 'data: '

function withUpdate(before: LiveState | undefined, update: Update): LiveState {
  const { at, byKind, ring = before!.ring } = update
  // Leave the first update out of the chart history: the nodes only start measuring when it is requested.
  const history =
    before === undefined ? [] : [...before.history.filter((each) => each.at > at - historyMs), { at, byKind }]
  return { ...update, ring, history }
}

/** Subscribes to the node's server-sent status updates, and returns the latest state. */
export function useLive(): { live: LiveState | undefined; isDisconnected: boolean } {
  const [live, setLive] = useState<LiveState>()
  const [isDisconnected, setDisconnected] = useState(false)
  const isTabHidden = useShared(isHidden)
  useEffect(() => {
    if (isTabHidden) return
    const closing = new AbortController()
    async function follow(): Promise<void> {
      const idle = new AbortController()
      let timer = setTimeout(() => idle.abort(), idleTimeoutMs)
      for await (const lines of streamLines('page/events', AbortSignal.any([closing.signal, idle.signal]))) {
        clearTimeout(timer)
        timer = setTimeout(() => idle.abort(), idleTimeoutMs)
        for (const line of lines.filter((each) => each.startsWith(dataField))) {
          setLive((before) => withUpdate(before, JSON.parse(line.slice(dataField.length))))
          setDisconnected(false)
        }
      }
    }
    void keepFollowing(closing.signal, follow, () => setDisconnected(true))
    return () => closing.abort()
  }, [isTabHidden])
  return { live, isDisconnected }
}

import { useState } from 'preact/hooks'
import { readRecord } from '../api/record-reads.js'
import { overwriteRecord, saveRecord } from '../api/record-writes.js'

const users = 40
const pauseMs = 15
/**
 * Aborts the demo's example traffic. It is kept outside the component, so that the traffic continues when the user
 * switches to another view.
 */
let running: AbortController | undefined
let sent = 0

const userKey = (id: number) => encodeURIComponent(`example:user:${id}`)

/**
 * Sends the demo's example request with this sequence number. The first requests write each example user's record if it
 * is missing, so that a visitor's edits are not overwritten. Later requests read those records with a skewed distribution, or
 * update a visit counter.
 */
async function request(number: number): Promise<unknown> {
  const user = { id: number, settings: { theme: 'dark', languages: ['en', 'de'] } }
  const key = userKey(number)
  if (number <= users)
    return (await readRecord(key)) ?? saveRecord(key, { type: 'json', text: JSON.stringify(user) }, { version: 0 })
  if (number % 4 === 0) return overwriteRecord('example%3Avisits', { type: 'json', text: String(number) })
  return readRecord(userKey(1 + Math.floor(users * Math.random() ** 3)))
}

async function send(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    // Ignore failures, which the page's statistics already show.
    await request(++sent).catch(() => {})
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
  }
}

/** A button that starts and stops example traffic in the demo, which has no other clients. */
export function ExampleRequests() {
  const [isRunning, setRunning] = useState(running !== undefined)
  const toggle = () => {
    running?.abort()
    running = isRunning ? undefined : new AbortController()
    if (running !== undefined) void send(running.signal)
    setRunning(!isRunning)
  }
  return (
    <button type="button" class={isRunning ? '' : 'primary'} onClick={toggle}>
      {isRunning ? 'Stop' : 'Send'} example requests
    </button>
  )
}

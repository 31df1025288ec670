import { useState } from 'preact/hooks'
import { readRecord, writeRecord } from '../api.js'

const users = 40
const pauseMs = 15
/** Outside of the component, so that the requests go on in other views. */
let running: AbortController | undefined
let sent = 0

const userKey = (id: number) => encodeURIComponent(`example:user:${id}`)

/** Writes each user once, so that the visitor can edit them. Then reads them, some far more often, and counts visits. */
function request(number: number): Promise<unknown> {
  const user = { id: number, settings: { theme: 'dark', languages: ['en', 'de'] } }
  if (number <= users) return writeRecord(userKey(number), { type: 'json', text: JSON.stringify(user) }, {})
  if (number % 4 === 0) return writeRecord('example%3Avisits', { type: 'json', text: String(number) }, {})
  return readRecord(userKey(1 + Math.floor(users * Math.random() ** 3)))
}

async function send(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    // Failures show up in the figures of the page.
    await request(++sent).catch(() => {})
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
  }
}

/** For the demo, which has no clients of its own. */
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

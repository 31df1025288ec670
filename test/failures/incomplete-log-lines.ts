// Runs before each test file. It fails a test in which a node logs an event that the table of events lacks, or omits a
// field that the event's sentence names.
import { subscribe } from 'node:diagnostics_channel'
import { afterEach, expect } from 'vitest'

const incomplete: string[] = []

subscribe('tracing:pino_asJson:end', (message) => {
  const { result } = message as { result: string }
  const { event, msg = '' } = JSON.parse(result) as { event?: string; msg?: string }
  // Hash tags are in braces too.
  if (event === undefined || event === 'needs-one-partition') return
  if (/this event has no description|(?<= )\{[a-z]\w*\}(?=[ ,]|$)/.test(msg)) incomplete.push(result)
})

afterEach(() => expect(incomplete.splice(0), 'incomplete log lines').toEqual([]))

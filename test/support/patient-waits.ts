import { vi } from 'vitest'

// By default vitest waits a second for a condition, which makes a test depend on the speed of the machine. Here a wait ends
// before its test would, so that the failure names the condition. vitest.config.ts has the same for `expect.poll`.
const timeout = 140_000

for (const name of ['waitFor', 'waitUntil'] as const) {
  const wait: (check: () => unknown, options: number | object) => Promise<unknown> = vi[name]
  const patient: typeof wait = (check, options) =>
    wait(check, typeof options === 'number' ? options : { timeout, ...options })
  // Files that share a process run this again.
  if (wait.name !== patient.name) Object.assign(vi, { [name]: patient })
}

import { expect, vi } from 'vitest'
import { startCaskade } from './caskade-process.js'

/** Starts `caskade import --follow` as a process. */
export function follow(source: string, node: string, ...flags: string[]) {
  const { child, ended } = startCaskade(['import', '--from', source, '--follow', '--url', node, ...flags])
  let said = ''
  child.stderr!.on('data', (chunk) => {
    said += chunk
  })
  return {
    ended,
    /** Each text counts once. */
    async says(text: string) {
      await vi.waitFor(() => expect(said).toContain(text), { timeout: 60_000, interval: 20 })
      said = said.slice(said.indexOf(text) + text.length)
    },
    stop(signal: NodeJS.Signals = 'SIGINT') {
      child.kill(signal)
      return ended
    },
  }
}

import { expect, vi } from 'vitest'
import { startCaskade } from './caskade-process.js'

/** Starts `caskade import --follow` as a process. */
export function follow(source: string, node: string, ...flags: string[]) {
  const { child, ended } = startCaskade(['import', '--from', source, '--follow', '--url', node, ...flags])
  let output = ''
  child.stderr!.on('data', (chunk) => {
    output += chunk
  })
  return {
    ended,
    /**
     * Waits until `text` appears on standard error, and consumes the output up to there, so that each occurrence
     * matches only once.
     */
    async waitForOutput(text: string) {
      await vi.waitFor(() => expect(output).toContain(text), { timeout: 60_000, interval: 20 })
      output = output.slice(output.indexOf(text) + text.length)
    },
    stop(signal: NodeJS.Signals = 'SIGINT') {
      child.kill(signal)
      return ended
    },
  }
}

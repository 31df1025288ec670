// Loaded into a node with --import, to show that the soak test finds leaks. The query of its URL says what each Redis
// connection leaves behind, such as `memory=1000000,disk=1000000,descriptors=1,cpu=5000`.
import { randomBytes } from 'node:crypto'
import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync, openSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'

const flag = (name: string): string => process.argv[process.argv.indexOf(name) + 1]!
const usedUs = ({ user, system } = process.cpuUsage()): number => user + system
const sliceUs = 2000
const kept: Buffer[] = []
let connections = 0

const leaks: Record<string, (amount: number) => void> = {
  memory: (bytes) => kept.push(Buffer.alloc(bytes, 1)),
  disk: (bytes) => appendFileSync(join(flag('--data-dir'), 'leaked'), randomBytes(bytes)),
  descriptors(count) {
    for (let i = 0; i < count; i++) openSync(process.execPath, 'r')
  },
  /** Each connection takes so many microseconds more than the one before. */
  async cpu(us) {
    // In slices, or clients would give up on the node.
    for (let leftUs = us * connections; leftUs > 0; leftUs -= sliceUs) {
      const endUs = usedUs() + sliceUs
      while (usedUs() < endUs);
      await new Promise(setImmediate)
    }
  },
}

const planted = [...new URLSearchParams(new URL(import.meta.url).search.replaceAll(',', '&'))]
for (const [kind, amount] of planted)
  if (!(kind in leaks && Number(amount) > 0))
    throw new Error(`a leak is KIND=AMOUNT, with one of ${Object.keys(leaks)}`)

subscribe('net.server.socket', (message) => {
  if ((message as { socket: Socket }).socket.localPort !== Number(flag('--resp-port'))) return
  connections++
  for (const [kind, amount] of planted) leaks[kind]!(Number(amount))
})

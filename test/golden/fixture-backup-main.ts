// Backs the nodes of a fixture up with the code of a release. It answers each message when both targets can restore that moment.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

const [server, port, writeKey] = process.argv.slice(2) as [string, string, string]
const load = (name: string) => import(pathToFileURL(join(server, '../../packages', name, 'dist/index.js')).href)
const { backup }: typeof import('@caskade/backup') = await load('backup')
const { connect }: typeof import('@caskade/client') = await load('client')

const db = await connect(`caskade://127.0.0.1:${port}`)
const stop = new AbortController()
const reachedMs = [0, 0]
const targets = { plain: { encryption: false }, encrypted: { key: writeKey } }
const runs = Object.entries(targets).map(([name, options], i) =>
  backup(db, `target-${name}`, {
    ...options,
    pieceEveryMs: 500,
    signal: stop.signal,
    onEvent: (event) => {
      if (event.type === 'restorable') reachedMs[i] = event.at.getTime()
    },
  }),
)
process.on('message', async () => {
  for (const nowMs = Date.now(); Math.min(...reachedMs) < nowMs + 1000;) await sleep(20)
  process.send!('reached')
})
process.once('disconnect', () => stop.abort())
await Promise.all(runs)
await db.close()

// A node of the server package in a directory. It stops as `caskade server` does, but can have few partitions and a wrong clock.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const [server, config, clockOffsetMs] = process.argv.slice(2) as [string, string, string]
const { now } = Date
Date.now = () => now() + Number(clockOffsetMs)
const { startNode }: typeof import('@caskade/server') = await import(pathToFileURL(join(server, 'dist/index.js')).href)
const node = await startNode(JSON.parse(config))
process.once('SIGTERM', async () => {
  await node.handOver()
  await node.close()
  process.exit()
})
process.once('disconnect', () => process.exit())
process.send!('ready')

// Runs the nodes of a fixture with the code of a release, and sends the ports of the first one to its parent.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { configsOf, fixtures } from './fixture-nodes.js'

const [server, name, directory] = process.argv.slice(2) as [string, string, string]
const { startNode }: typeof import('@caskade/server') = await import(pathToFileURL(join(server, 'dist/index.js')).href)
const fixture = fixtures.find((each) => each.name === name)!
if (fixture.hasBacklog) {
  // With the default sizes, a backlog begins only after 128 MiB of writes.
  const journal = join(server, '../../packages/cluster/dist/strong/journal')
  // The second name is that of release 0.3.0.
  const deps = ['strong-deps.js', 'strong-parts.js'].map((file) => join(journal, file)).find(existsSync)!
  const { defaultStrongConfig } = await import(pathToFileURL(deps).href)
  Object.assign(defaultStrongConfig, { keptBytes: 64 << 10, checkpointBytes: 64 << 10 })
}
const configs = await configsOf(fixture, directory)
const recopy = fixture.hasOutages && { recopyAfterSeconds: 1 }
const nodes = await Promise.all(configs.map((config) => startNode({ ...config, ...recopy })))
// The parent's only message asks for an outage of the last node.
process.once('message', () => nodes.pop()!.close())
process.once('SIGTERM', () => Promise.all(nodes.map((node) => node.close())).then(() => process.exit()))
process.once('disconnect', () => process.exit())
process.send!({ resp: nodes[0]!.resp.port, http: nodes[0]!.http.port })

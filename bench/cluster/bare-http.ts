import { fileURLToPath } from 'node:url'
import { freePort } from '@caskade/loadgen/testing'
import { nodeFlags, Program } from '@caskade/server/processes'
import { MeasuredServer } from '../redis/measured-server.js'
import { HttpClient } from './cluster-load.js'
import { allKeys, type MeasuredCluster, usageOf } from './measured-cluster.js'

const entry = fileURLToPath(new URL('./bare-http-process-main.js', import.meta.url))

const answers = (port: number): Promise<boolean> =>
  fetch(`http://127.0.0.1:${port}`).then(
    (response) => response.text().then(() => true),
    () => false,
  )

/** One process with `node:http` and the flags of a node, which stores nothing. */
export async function startBareHttp(keys: number): Promise<MeasuredCluster> {
  const port = await freePort()
  const server = await new MeasuredServer(port, new Program([process.execPath, ...nodeFlags, entry, `${port}`])).ready(
    answers,
  )
  return {
    leaders: [{ port, keys: allKeys(keys) }],
    anywhere: [],
    connect: (to, load) => new HttpClient(to, load),
    usage: () => usageOf([server]),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '@caskade/loadgen/testing'
import { nodeFlags, Program } from '@caskade/server/processes'
import { RespClient } from '../cluster/cluster-load.js'
import { HttpClient, webdisApi } from '../cluster/http-load.js'
import { allKeys, fill, type MeasuredCluster, usageOf } from '../cluster/measured-cluster.js'
import { MeasuredServer, startRedis } from '../redis/measured-server.js'
import { temporaryDirectory } from '../runner/index.js'

const bareEntry = fileURLToPath(new URL('./bare-http-process-main.js', import.meta.url))

export const isWebdisMissing: boolean =
  spawnSync('sh', ['-c', 'command -v webdis && command -v redis-server']).status !== 0

const answersAt =
  (path: string) =>
  (port: number): Promise<boolean> =>
    fetch(`http://127.0.0.1:${port}${path}`).then(
      (response) => response.text().then(() => response.ok),
      () => false,
    )

/** The first of the servers takes the requests. */
function peerOf(
  servers: readonly MeasuredServer[],
  keys: number,
  connect: MeasuredCluster['connect'],
): MeasuredCluster {
  const targets = [{ port: servers[0]!.port, keys: allKeys(keys) }]
  return {
    leaders: targets,
    anywhere: targets,
    connect,
    usage: () => usageOf(servers),
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()))),
  }
}

/** One process with `node:http` and the flags of a node, which stores nothing and ignores the password. */
export async function startBareHttp(keys: number, password: string): Promise<MeasuredCluster> {
  const port = await freePort()
  const program = new Program([process.execPath, ...nodeFlags, bareEntry, `${port}`])
  const server = await new MeasuredServer(port, program).ready(answersAt('/'))
  return peerOf([server], keys, (to, load) => new HttpClient(to, { ...load, password }))
}

/** haproxy with one thread and in TCP mode, as in deploy/, in front of these HTTP ports. Only its own usage counts. */
export async function startHaproxy(httpPorts: readonly number[], keys: number): Promise<MeasuredCluster> {
  const [port, directory] = [await freePort(), temporaryDirectory()]
  const path = join(directory.path, 'haproxy.cfg')
  const lines = [
    ...[
      'global',
      'nbthread 1',
      'maxconn 1000',
      'listen http',
      'mode tcp',
      'balance leastconn',
      `bind 127.0.0.1:${port}`,
    ],
    ...['connect', 'client', 'server'].map((name) => `timeout ${name} 1m`),
    ...httpPorts.map((each) => `server node${each} 127.0.0.1:${each}`),
  ]
  writeFileSync(path, `${lines.join('\n')}\n`)
  const program = new Program(['haproxy', '-q', '-db', '-f', path])
  const proxy = await new MeasuredServer(port, program, directory).ready(answersAt('/livez'))
  return peerOf([proxy], keys, (to, load) => new HttpClient(to, load))
}

/** webdis with one worker thread, in front of a Redis that syncs its log each second and never rewrites it. */
export async function startWebdis(keys: number): Promise<MeasuredCluster> {
  const redis = await startRedis(['--auto-aof-rewrite-percentage', '0'])
  await fill({ leaders: [{ port: redis.port, keys: allKeys(keys) }], connect: (to, load) => new RespClient(to, load) })
  const [port, directory] = [await freePort(), temporaryDirectory()]
  const path = join(directory.path, 'webdis.json')
  const addresses = { redis_host: '127.0.0.1', redis_port: redis.port, http_host: '127.0.0.1', http_port: port }
  const logging = { verbosity: 0, logfile: join(directory.path, 'log') }
  writeFileSync(path, JSON.stringify({ ...addresses, ...logging, threads: 1, daemonize: false }))
  const webdis = await new MeasuredServer(port, new Program(['webdis', path]), directory).ready(answersAt('/PING'))
  return peerOf([webdis, redis], keys, (to, load) => new HttpClient(to, load, webdisApi))
}

import { execFile } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { type MeasuredServer, startRedis } from '../redis/measured-server.js'
import { RespClient } from './cluster-load.js'
import { fill, leadersAt, type MeasuredCluster, usageOf } from './measured-cluster.js'

const run = promisify(execFile)

/** Three masters, each with a replica. After writes, clients wait until the replica has them. */
export async function startRedisCluster(keys: number): Promise<MeasuredCluster> {
  const servers: MeasuredServer[] = []
  for (let i = 1; i <= 6; i++)
    servers.push(await startRedis(['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`]))
  const addresses = servers.map(({ port }) => `127.0.0.1:${port}`)
  await run('redis-cli', ['--cluster', 'create', ...addresses, '--cluster-replicas', '1', '--cluster-yes'])

  const ask = async (port: number, ...command: string[]) =>
    (await run('redis-cli', ['-p', `${port}`, ...command])).stdout
  const leaders = await leadersAt(servers[0]!.port, keys)
  for (const { port } of leaders) while ((await ask(port, 'WAIT', '1', '1000')).trim() !== '1') await delay(100)

  const connect: MeasuredCluster['connect'] = (port, load) => new RespClient(port, load, true)
  await fill({ leaders, connect })
  return {
    leaders,
    anywhere: [],
    connect,
    usage: () => usageOf(servers),
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()))),
  }
}

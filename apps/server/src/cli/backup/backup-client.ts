import { type Client, connect } from '@caskade/client'
import type { ClusterReport, SlotsReport } from '../../admin/cluster-schema.js'
import type { Config } from '../../config/resolve-config.js'
import { portsFor } from '../../routing/member/client-ports.js'
import { nodeAccess } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'

/**
 * Connections per address in the backup client. One pool may have to carry the commands for all partition leaders,
 * which happens if no leader is directly reachable.
 */
const poolSize = 12

/**
 * Connects a client to a Redis port, which backups and restores need. Given an HTTP address, it finds a Redis port of
 * the same database.
 */
export async function clientFrom(config: Config): Promise<Client> {
  const access = await nodeAccess(config, false)
  const { url, user, tls, credentials, respPort } = access
  const scheme = tls ? 'caskades' : 'caskade'
  const connectTo = (address: string) => connect(`${scheme}://${address}`, { user, credentials, poolSize })
  if (respPort !== undefined) return connectTo(`${url.hostname}:${respPort}`)
  using http = new NodeClient({ ...access, timeoutMs: config.number('timeout-ms') })
  let problem: string | undefined
  for await (const address of redisAddresses(http)) {
    let client: Client | undefined
    try {
      client = await connectTo(address)
      if (await isSameDatabase(http, client)) return client
      problem ??= `${address} belongs to another database than ${url.origin}`
    } catch (error) {
      problem ??= (error as Error).message
    }
    await client?.close()
  }
  throw new CliError(
    exitCode.failed,
    `${problem}. Backups and restores need a Redis port: give one with --url ${scheme}://HOST:PORT`,
  )
}

/**
 * Yields candidate Redis addresses: first the node's own Redis port at the given host, then the advertised addresses of
 * the live nodes.
 */
async function* redisAddresses(http: NodeClient): AsyncGenerator<string, undefined> {
  yield `${http.url.hostname}:${await http.respPort()}`
  for (const node of (await http.json<ClusterReport>('/api/v1/cluster')).nodes) {
    const address = portsFor(node, http.access.tls !== undefined)?.resp
    if (node.state === 'alive' && address !== undefined) yield address
  }
}

/**
 * Checks that the HTTP client and the Redis client reach the same database. Behind port forwarding, the port number
 * that a node reports may lead to another database. Behind a load balancer, it may lead to another node of the same
 * cluster, which is accepted.
 */
async function isSameDatabase(http: NodeClient, client: Client): Promise<boolean> {
  const hello: { epoch: number; nodes: { id: string }[] } = JSON.parse(
    String(await client.rawCommand(['CASKADE.HELLO', ''])),
  )
  if (hello.epoch === 0) {
    const { pid, directory } = await http.json<{ pid: number; directory: string }>('/api/v1/status')
    const info = String(await client.rawCommand(['INFO']))
    return info.includes(`\nprocess_id:${pid}\r`) && info.includes(`\ndata_directory:${directory}\r`)
  }
  const slots = await http.json<SlotsReport>('/api/v1/cluster/slots').catch(() => undefined)
  if (slots === undefined) return true
  return slots.epoch !== 0 && slots.nodes.some(({ id }) => hello.nodes.some((node) => node.id === id))
}

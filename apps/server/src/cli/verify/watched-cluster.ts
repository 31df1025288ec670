import { addressFrom, addressText } from '@caskade/cluster/internal'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import type { Pems } from '../../config/pem-files.js'
import type { Config } from '../../config/resolve-config.js'
import { portsFor } from '../../routing/member/client-ports.js'
import { type NodeAccess, nodeAccess, urlAt } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'
import { responseTimeoutMs, type Target, type TargetNode } from './load.js'

/** The `Target` of `caskade verify`: a running cluster whose membership and health are polled from its nodes. */
export class WatchedCluster implements Target {
  readonly user: string | undefined
  readonly credentials: NodeAccess['credentials']
  readonly password: string | undefined
  readonly tls: Pems | undefined
  readonly requestTimeoutMs: number
  readonly repairIntervalSeconds: number
  partitions = 0
  /** Whether all nodes are alive, and each partition has a leader and all its replicas. */
  isHealthy = false
  readonly #access: NodeAccess
  readonly #nodes = new Map<number, TargetNode>()

  private constructor(access: NodeAccess, requestTimeoutMs: number, repairIntervalSeconds: number) {
    this.#access = access
    this.user = access.user
    this.credentials = access.credentials
    this.password = access.password
    this.tls = access.tls
    this.requestTimeoutMs = requestTimeoutMs
    this.repairIntervalSeconds = repairIntervalSeconds
  }

  static async from(config: Config): Promise<WatchedCluster> {
    const access = await nodeAccess(config)
    const cluster = new WatchedCluster(
      access,
      config.number('request-timeout-ms'),
      config.number('repair-interval-seconds'),
    )
    await cluster.#refreshFrom(access.url)
    return cluster
  }

  /**
   * Returns all nodes, including those reported dead, because an isolated node must not return wrong results either.
   */
  nodes(): readonly TargetNode[] {
    return [...this.#nodes.values()]
  }

  /** Fetches the cluster's state from the first node that responds. Returns `isHealthy`. */
  async refresh(): Promise<boolean> {
    this.isHealthy = false
    for (const node of this.nodes()) {
      try {
        await this.#refreshFrom(this.#urlOf(node))
        break
      } catch (error) {
        if (!(error instanceof CliError)) throw error
      }
    }
    return this.isHealthy
  }

  /** Returns how many replicas each partition should have. */
  async replicaCount(): Promise<number> {
    return (await this.#get<ClusterReport>(this.#access.url, '/api/v1/cluster')).copiesWanted
  }

  /** Whether the keys with this prefix belong to a bucket, such as the default one. */
  async hasBucketAround(prefix: string): Promise<boolean> {
    const { buckets } = await this.#get<{ buckets: { prefix: string }[] }>(this.#access.url, '/api/v1/buckets')
    return buckets.some((bucket) => prefix.startsWith(bucket.prefix))
  }

  /** Creates or deletes a bucket. There is no timeout, because the node may have to search the enclosing bucket. */
  async changeBucket(method: 'PUT' | 'DELETE', prefix: string, settings: object = {}): Promise<void> {
    const client = new NodeClient({ ...this.#access, timeoutMs: 0 })
    const path = `/api/v1/buckets/${encodeURIComponent(prefix)}`
    const headers = { 'content-type': 'application/json' }
    const accept = method === 'DELETE' ? [404] : []
    await client.ask({ method, path, headers, body: JSON.stringify(settings), accept }).finally(() => client.close())
  }

  async pidOf(node: TargetNode): Promise<number> {
    return (await this.#get<{ pid: number }>(this.#urlOf(node), '/api/v1/status')).pid
  }

  #urlOf({ http }: TargetNode): URL {
    return urlAt(addressText(http), this.tls)
  }

  async #refreshFrom(url: URL): Promise<void> {
    const { nodes, partitions, withoutLeader, withFewerCopies } = await this.#get<ClusterReport>(url, '/api/v1/cluster')
    if (nodes.length === 0) throw new CliError(exitCode.failed, `${url.origin} has not joined its cluster yet`)
    for (const number of this.#nodes.keys()) if (!nodes.some(({ node }) => node === number)) this.#nodes.delete(number)
    for (const node of nodes) {
      const ports = portsFor(node, this.tls !== undefined)
      const [resp, http] = [addressFrom(ports?.resp ?? ''), addressFrom(ports?.http ?? '')]
      if (resp !== undefined && http !== undefined) this.#nodes.set(node.node, { number: node.node, resp, http })
    }
    if (this.#nodes.size === 0)
      throw new CliError(exitCode.failed, `no node advertises ${this.tls ? 'TLS' : 'plaintext'} ports`)
    this.partitions = partitions
    this.isHealthy = withoutLeader + withFewerCopies === 0 && nodes.every(({ state }) => state === 'alive')
  }

  async #get<Body>(url: URL, path: string): Promise<Body> {
    const client = new NodeClient({ ...this.#access, url, timeoutMs: responseTimeoutMs(this) })
    const { body } = await client.ask({ path }).finally(() => client.close())
    return JSON.parse(body.toString())
  }
}

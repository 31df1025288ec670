import type { PortNumbers } from '../config/tls-config.js'
import type { LogEvent } from '../log/event-log.js'
import type { NodeCertificate } from '../tls/node-certificate.js'
import type { RespServer } from './resp-server.js'

/**
 * Default distance of the port for Redis Cluster clients from the Redis port. It avoids 1, 1000 and 10,000, which
 * operators commonly use for the next node on the same host.
 */
const portOffset = 500

/**
 * Opens the port for Redis Cluster clients, and returns its number. If no port is configured and the default is in use,
 * any free port is used, because clients learn it from CLUSTER SLOTS.
 */
export async function listenForClusterClients(
  resp: RespServer,
  ports: PortNumbers,
  log: LogEvent,
  tls?: NodeCertificate,
): Promise<number> {
  const { clusterClientPort, respPort } = ports
  if (clusterClientPort !== undefined) return resp.listenForClusterClients(clusterClientPort, tls)
  const usual = respPort + portOffset
  if (respPort === 0 || usual > 65_535) return resp.listenForClusterClients(0, tls)
  try {
    return await resp.listenForClusterClients(usual, tls)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    const port = await resp.listenForClusterClients(0, tls)
    log('cluster-client-port-taken', { usual, port })
    return port
  }
}

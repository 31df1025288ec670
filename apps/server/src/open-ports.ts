import type { NodeConfig } from './config/node-config.js'
import { type PortNumbers, portsToOpen } from './config/tls-config.js'
import type { HttpPort } from './http/port/http-port.js'
import type { StartProbes } from './http/port/start-probes.js'
import type { LogEvent } from './log/event-log.js'
import { listenForClusterClients } from './resp/cluster-client-port.js'
import type { RespServer } from './resp/resp-server.js'
import type { OpenedPorts } from './routing/member/advertised-addresses.js'
import type { NodeCertificate } from './tls/node-certificate.js'

export interface PortDeps {
  readonly resp: RespServer
  readonly http: HttpPort
  readonly certificate: NodeCertificate | undefined
  readonly startProbes: StartProbes
  readonly log: LogEvent
}

/**
 * Opens the client ports and returns their numbers. If plaintext ports are disabled, the TLS ports are returned both at
 * the top level and under `tls`.
 */
export async function openPorts(config: NodeConfig, deps: PortDeps): Promise<OpenedPorts & { tls?: OpenedPorts }> {
  const { resp, http, certificate, log } = deps
  const open = async (ports: PortNumbers, tls?: NodeCertificate): Promise<OpenedPorts> => {
    const { port: respPort } = await resp.listen(ports.respPort, config.respHost, tls)
    const socket = await deps.startProbes.release(ports.httpPort)
    const { port: httpPort } = await http.listen(ports.httpPort, config.httpHost, tls, socket)
    return { resp: respPort, http: httpPort, clusterClient: await listenForClusterClients(resp, ports, log, tls) }
  }
  const configured = portsToOpen(config)
  const plain = configured.plain && (await open(configured.plain))
  const tls = configured.tls && (await open(configured.tls, certificate!))
  return { ...(plain ?? tls!), ...(tls && { tls }) }
}

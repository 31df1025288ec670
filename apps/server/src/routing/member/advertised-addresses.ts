import { networkInterfaces } from 'node:os'
import type { Address } from '@caskade/cluster'
import { addressFrom, addressText, type ClientAddresses, type ClientPorts } from '@caskade/cluster/internal'
import { isLoopback } from '../../config/loopback.js'
import { isWildcardHost, type NodeConfig, peerAddress } from '../../config/node-config.js'

export type OpenedPorts = Readonly<Record<keyof ClientPorts, number>>

/** Returns the address at which other nodes reach this node. Port 0 stands for whichever port the node listens on. */
export function advertisedToPeers({ advertise, peerHost, peerPort = 0 }: NodeConfig): Address {
  if (advertise !== undefined) return peerAddress(advertise, 'advertise', peerPort)
  return { host: isWildcardHost(peerHost) ? addressOfMachine(peerHost) : peerHost, port: peerPort }
}

/** Returns this machine's first external IP address, preferring IPv4, or 127.0.0.1 if there is none. */
function addressOfMachine(anyHost: string): string {
  const external = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .filter(({ internal, scopeid, family }) => !internal && !scopeid && (family === 'IPv4' || anyHost === '::'))
  return (external.find(({ family }) => family === 'IPv4') ?? external[0])?.address ?? '127.0.0.1'
}

/**
 * Returns the addresses at which clients reach this node. A wildcard listener advertises the host that peers use. If
 * that host is loopback, all nodes are on this machine, and the wildcard is kept for `asSeenAt` to resolve per client.
 */
export function advertisedToClients(config: NodeConfig, ports: OpenedPorts & { tls?: OpenedPorts }): ClientAddresses {
  const peers = advertisedToPeers(config)
  const hostOf = (listener: string) => (isWildcardHost(listener) && !isLoopback(peers.host) ? peers.host : listener)
  const [resp, http] = [hostOf(config.respHost), hostOf(config.httpHost)]
  const plain = advertised(config, '', { resp, http, clusterClient: resp }, ports)
  if (ports.tls === undefined) return plain
  const hosts = eachPort((name) => addressFrom(plain[name])!.host)
  const tls = advertised(config.tls ?? {}, '-tls', hosts, ports.tls)
  return { ...(config.tls?.closesPlainPorts === true ? tls : plain), tls }
}

const eachPort = (of: (name: keyof ClientPorts) => string): ClientPorts => ({
  resp: of('resp'),
  http: of('http'),
  clusterClient: of('clusterClient'),
})

type AdvertiseSettings = Pick<NodeConfig, 'advertiseResp' | 'advertiseHttp' | 'advertiseClusterClient'>

/**
 * Applies the `advertise-*` settings to the listener addresses. `suffix` is appended to setting names in error
 * messages.
 */
function advertised(advertise: AdvertiseSettings, suffix: string, hosts: ClientPorts, ports: OpenedPorts): ClientPorts {
  // Cluster clients default to `advertise-resp`, whose port may be the only one that clients can reach.
  const { advertiseResp, advertiseHttp, advertiseClusterClient = advertiseResp } = advertise
  const settings = {
    resp: ['advertise-resp', advertiseResp],
    http: ['advertise-http', advertiseHttp],
    clusterClient: ['advertise-cluster-client', advertiseClusterClient],
  } as const
  return eachPort((name) => {
    const [[setting, text], port] = [settings[name], ports[name]]
    return addressText(text === undefined ? { host: hosts[name], port } : peerAddress(text, setting + suffix, port))
  })
}

/**
 * Replaces the wildcard hosts in a node's addresses with `localHost`, the address at which a client reached this
 * machine.
 */
export function asSeenAt(localHost: string, addresses: ClientAddresses): ClientAddresses {
  const seen = (ports: ClientPorts) => eachPort((name) => addressSeenAt(localHost, ports[name]))
  return { ...seen(addresses), ...(addresses.tls && { tls: seen(addresses.tls) }) }
}

/** Replaces a wildcard host in one address with `localHost`, the address at which a client reached this machine. */
export function addressSeenAt(localHost: string, address: string): string {
  const { host, port } = addressFrom(address)!
  return isWildcardHost(host) ? addressText({ host: localHost.replace(/^::ffff:/, ''), port }) : address
}
